package main

import (
	"archive/tar"
	"bytes"
	"fmt"
	"io"
	"maps"
	"runtime"
	"slices"
	"strings"

	"github.com/google/go-containerregistry/pkg/authn"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
	"github.com/google/go-containerregistry/pkg/v1/types"
)

const archiveFile = "bin/image.tar"

const loadInstructions = `%[1]s holds the image %[2]s. Load it with one of these commands:

  kind load image-archive %[1]s
  k3d image import %[1]s
  minikube image load %[1]s

Then run:

  kubectl apply -f manifests/
`

// writeArchive writes the image for this machine's architecture, and prints how to load it. The archive has the format of
// "docker save", which both containerd and Docker import.
func (b *builder) writeArchive() error {
	image, _, err := b.buildImage("linux/" + runtime.GOARCH)
	if err != nil {
		return err
	}
	if err := tarball.WriteToFile(archiveFile, b.tag, image); err != nil {
		return err
	}
	fmt.Printf(loadInstructions, archiveFile, b.tag)
	return nil
}

// pushImage builds the image, pushes it with the credentials of "docker login", and returns NAME:TAG@DIGEST.
func (b *builder) pushImage() (string, error) {
	index, _, err := b.buildIndex()
	if err != nil {
		return "", err
	}
	if err := remote.WriteIndex(b.tag, index, remote.WithAuthFromKeychain(authn.DefaultKeychain)); err != nil {
		return "", fmt.Errorf("push %s: %w", b.tag, err)
	}
	return b.reference(index)
}

// reference returns NAME:TAG@DIGEST.
func (b *builder) reference(index v1.ImageIndex) (string, error) {
	digest, err := index.Digest()
	if err != nil {
		return "", err
	}
	return b.tag.Name() + "@" + digest.String(), nil
}

// buildIndex returns the multi-platform image, and the binaries in it.
func (b *builder) buildIndex() (index v1.ImageIndex, binaries [][]byte, err error) {
	index = empty.Index
	for _, platform := range b.platforms {
		image, binary, err := b.buildImage(platform)
		if err != nil {
			return nil, nil, err
		}
		goos, goarch, _ := strings.Cut(platform, "/")
		descriptor := v1.Descriptor{Platform: &v1.Platform{OS: goos, Architecture: goarch}}
		index = mutate.AppendManifests(index, mutate.IndexAddendum{Add: image, Descriptor: descriptor})
		binaries = append(binaries, binary)
	}
	return index, binaries, nil
}

// buildImage returns the image for a platform such as linux/arm64, and the binary in it.
func (b *builder) buildImage(platform string) (image v1.Image, binary []byte, err error) {
	if binary, err = b.compile("controller", platform); err != nil {
		return nil, nil, err
	}
	licenses, err := collectLicenses(platform)
	if err != nil {
		return nil, nil, err
	}
	config := &v1.ConfigFile{RootFS: v1.RootFS{Type: "layers"}, Config: v1.Config{
		Entrypoint: []string{"/controller"},
		User:       "65532:65532", // numeric, so that the kubelet can verify runAsNonRoot
		Labels:     map[string]string{"org.opencontainers.image.version": b.version},
	}}
	config.OS, config.Architecture, _ = strings.Cut(platform, "/")
	image, err = newImage(binary, licenses, config)
	return image, binary, err
}

// newImage returns an image that contains only the binary and the license files. No base image with CA certificates is
// needed, because the controller connects only to the API server. That server's CA certificate is
// mounted with the service account token.
func newImage(binary []byte, licenses map[string][]byte, config *v1.ConfigFile) (v1.Image, error) {
	var content bytes.Buffer
	archive := tar.NewWriter(&content)
	// Writes to a buffer do not fail. The headers have no owner and no time, for a reproducible digest.
	_ = archive.WriteHeader(&tar.Header{Name: "controller", Mode: 0o555, Size: int64(len(binary))})
	_, _ = archive.Write(binary)
	for _, name := range slices.Sorted(maps.Keys(licenses)) {
		_ = archive.WriteHeader(&tar.Header{Name: name, Mode: 0o444, Size: int64(len(licenses[name]))})
		_, _ = archive.Write(licenses[name])
	}
	_ = archive.Close()
	open := func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(content.Bytes())), nil }
	layer, err := tarball.LayerFromOpener(open, tarball.WithMediaType(types.OCILayer), tarball.WithCompressedCaching)
	if err != nil {
		return nil, err
	}
	image := mutate.ConfigMediaType(mutate.MediaType(empty.Image, types.OCIManifestSchema1), types.OCIConfigJSON)
	if image, err = mutate.ConfigFile(image, config); err != nil {
		return nil, err
	}
	return mutate.AppendLayers(image, layer)
}
