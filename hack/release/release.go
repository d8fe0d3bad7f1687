package main

import (
	"bytes"
	"debug/buildinfo"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	cyclonedx "github.com/CycloneDX/cyclonedx-go"
	"github.com/google/go-containerregistry/pkg/name"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/layout"
)

var pluginPlatforms = []string{"linux/amd64", "linux/arm64", "darwin/amd64", "darwin/arm64", "windows/amd64"}

// release writes the image as an OCI layout, the plugin binaries and the SBOM to dir, and prints the image's
// NAME:TAG@DIGEST. It pushes nothing. hack/release.sh packages the rest.
func release(tag name.Tag, dir string) error {
	index, binaries, err := buildIndex()
	if err != nil {
		return err
	}
	images, err := layout.Write(filepath.Join(dir, "image"), empty.Index)
	if err != nil {
		return err
	}
	refName := layout.WithAnnotations(map[string]string{"org.opencontainers.image.ref.name": tag.TagStr()})
	if err := images.AppendIndex(index, refName); err != nil {
		return err
	}
	for _, platform := range pluginPlatforms {
		binary, err := compile("kubectl-steadwatch", platform)
		if err != nil {
			return err
		}
		file := "kubectl-steadwatch_" + strings.ReplaceAll(platform, "/", "_")
		if strings.HasPrefix(platform, "windows/") {
			file += ".exe"
		}
		if err := os.WriteFile(filepath.Join(dir, file), binary, 0o755); err != nil {
			return err
		}
		binaries = append(binaries, binary)
	}
	if err := writeSBOM(filepath.Join(dir, "sbom.cdx.json"), binaries); err != nil {
		return err
	}
	digest, err := index.Digest()
	fmt.Printf("%s@%s\n", tag.Name(), digest)
	return err
}

// writeSBOM writes a CycloneDX document with every module that the linker has recorded in one of the binaries.
func writeSBOM(file string, binaries [][]byte) error {
	versions := map[string]string{}
	for _, binary := range binaries {
		info, err := buildinfo.Read(bytes.NewReader(binary))
		if err != nil {
			return err
		}
		versions["stdlib"] = strings.TrimPrefix(info.GoVersion, "go")
		for _, module := range info.Deps {
			versions[module.Path] = module.Version
		}
	}
	var components []cyclonedx.Component
	for _, module := range slices.Sorted(maps.Keys(versions)) {
		components = append(components, cyclonedx.Component{
			Type:       cyclonedx.ComponentTypeLibrary,
			Name:       module,
			Version:    versions[module],
			PackageURL: "pkg:golang/" + module + "@" + versions[module],
		})
	}
	bom := cyclonedx.NewBOM()
	bom.Components = &components
	bom.Metadata = &cyclonedx.Metadata{
		Component: &cyclonedx.Component{Type: cyclonedx.ComponentTypeApplication, Name: "steadwatch", Version: *version},
	}
	data, err := json.MarshalIndent(bom, "", "  ")
	if err != nil {
		return err
	}
	return os.WriteFile(file, data, 0o644)
}
