// Command release builds the image, the manifests and the other release artifacts without a
// container daemon. "make image", "make deploy" and "make release" run it in the root of the
// repository.
//
// Its output is reproducible, and depends only on the source, the flags and the Go version.
package main

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"log"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/google/go-containerregistry/pkg/name"
)

func main() {
	image := flag.String("image", "", "REGISTRY/REPOSITORY[:TAG]; the default tag is the version")
	version := flag.String("version", "", "the version, such as v1.2.3; the default is the image's tag, or the commit")
	platforms := flag.String("platforms", "", "the platforms of the image, separated by spaces")
	flag.Parse()
	log.SetFlags(0)
	if err := run(*image, *version, strings.Fields(*platforms), flag.Args()); err != nil {
		log.Fatal("error: ", err)
	}
}

func run(image, version string, platforms, args []string) error {
	placeholder, err := imageOfManifests()
	if err != nil {
		return err
	}
	if image == "" && slices.Equal(args, []string{"image"}) {
		b := &builder{tag: placeholder, version: cmp.Or(version, currentCommit())}
		return b.writeArchive()
	}
	if len(args) > 0 && args[0] == "release" { // it pushes nothing, so it needs no real registry
		image = cmp.Or(image, placeholder.Repository.Name())
	}
	b, err := newBuilder(image, version, platforms)
	switch {
	case err != nil:
		return err
	case len(args) == 1 && args[0] == "image":
		reference, err := b.pushImage()
		if err != nil {
			return err
		}
		fmt.Println(reference)
		return nil
	case len(args) >= 1 && args[0] == "deploy":
		return b.deploy(args[1:], placeholder.String())
	case len(args) == 2 && args[0] == "release":
		return b.release(args[1])
	}
	return errors.New("usage: release [FLAGS] image | deploy OVERLAY... | release DIRECTORY")
}

// imageOfManifests returns the image that the controller's Deployment names.
func imageOfManifests() (name.Tag, error) {
	const file = "manifests/base/controller/deployment.yaml"
	deployment, err := os.ReadFile(file)
	if err != nil {
		return name.Tag{}, err
	}
	match := regexp.MustCompile(`(?m)^ +image: (\S+)`).FindSubmatch(deployment)
	if match == nil {
		return name.Tag{}, fmt.Errorf("%s names no image", file)
	}
	return name.NewTag(string(match[1]))
}

// builder builds the artifacts of one version.
type builder struct {
	tag       name.Tag
	version   string
	platforms []string // of the image, such as linux/arm64
}

// newBuilder validates the image name and returns a builder. The image's tag defaults to the
// version, and the version defaults to the tag. If neither is set, both name the current commit.
func newBuilder(image, version string, platforms []string) (*builder, error) {
	tag, err := name.NewTag(image, name.WithDefaultRegistry(""), name.WithDefaultTag(cmp.Or(version, currentCommit())))
	if err != nil || tag.RegistryStr() == "" {
		return nil, fmt.Errorf("IMAGE=%s: want REGISTRY/REPOSITORY[:TAG] with a lowercase repository, "+
			"such as registry.example.com/steadwatch; without a registry, run \"make image\" without IMAGE", image)
	}
	return &builder{tag: tag, version: cmp.Or(version, tag.TagStr()), platforms: platforms}, nil
}

// currentCommit returns the abbreviated commit of the working directory, followed by "-dirty" if
// tracked files have changed. It returns "dev" outside of a Git repository.
func currentCommit() string {
	commit, err := exec.Command("git", "describe", "--always", "--dirty", "--abbrev=12", "--exclude=*").Output()
	if err != nil {
		return "dev"
	}
	return strings.TrimSpace(string(commit))
}

// deploy pushes the image and applies the kustomize overlays, with its name and digest in place of placeholder.
// It builds the overlays first, so that a mistake in them is reported before the slow image build.
func (b *builder) deploy(overlays []string, placeholder string) error {
	var documents []string
	for _, overlay := range overlays {
		out, err := output(exec.Command("kubectl", "kustomize", overlay))
		if err != nil {
			return err
		}
		documents = append(documents, string(out))
	}
	manifests := strings.Join(documents, "---\n")
	if !strings.Contains(manifests, placeholder+"\n") {
		return fmt.Errorf("OVERLAYS=%s: no container uses the image %s, which is replaced with IMAGE", overlays, placeholder)
	}
	reference, err := b.pushImage()
	if err != nil {
		return err
	}
	apply := exec.Command("kubectl", "apply", "-f", "-")
	apply.Stdin = strings.NewReader(strings.ReplaceAll(manifests, placeholder, reference))
	out, err := output(apply)
	fmt.Print(string(out))
	return err
}

// compile returns the static binary of a directory in cmd/, for a platform such as linux/arm64.
func (b *builder) compile(command, platform string) ([]byte, error) {
	log.Printf("compiling %s for %s", command, platform)
	dir, err := os.MkdirTemp("", "steadwatch-release-")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir)
	file := filepath.Join(dir, command)
	build := exec.Command("go", "build", "-trimpath", "-buildvcs=false",
		"-ldflags=-s -w -X main.version="+b.version, "-o", file, "./cmd/"+command)
	build.Env = buildEnvironment(platform)
	if _, err := output(build); err != nil {
		return nil, err
	}
	return os.ReadFile(file)
}

// buildEnvironment returns the environment of a go command for a platform such as linux/arm64.
func buildEnvironment(platform string) []string {
	goos, goarch, _ := strings.Cut(platform, "/")
	return append(os.Environ(), "CGO_ENABLED=0", "GOOS="+goos, "GOARCH="+goarch, "GOAMD64=v1", "GOARM64=v8.0")
}

// output runs a command and returns its standard output. Its standard error is passed through.
func output(command *exec.Cmd) ([]byte, error) {
	command.Stderr = os.Stderr
	out, err := command.Output()
	if err != nil {
		return out, fmt.Errorf("%s: %w", command, err)
	}
	return out, nil
}
