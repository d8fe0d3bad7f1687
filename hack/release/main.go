// Command release builds the image, the manifests and the other release artifacts without a container daemon. It runs
// in the root of the repository, for "make image", "make deploy" and "make release".
//
// Its output depends only on the source, the flags and the Go version.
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
	"strings"

	"github.com/google/go-containerregistry/pkg/name"
)

// placeholder is the image in manifests/.
const placeholder = "registry.example/steadwatch/controller"

var (
	imageFlag = flag.String("image", "", "REGISTRY/REPOSITORY[:TAG]; the default tag is the version")
	version   = flag.String("version", "", "the version, such as v1.2.3; the default is the image's tag, or dev")
	platforms = flag.String("platforms", "", "the platforms of the image, separated by spaces")
)

func main() {
	log.SetFlags(0)
	flag.Parse()
	if err := run(flag.Args()); err != nil {
		log.Fatal("error: ", err)
	}
}

func run(args []string) error {
	command := flag.Arg(0)
	if command == "release" {
		*imageFlag = cmp.Or(*imageFlag, placeholder)
	}
	tag, err := name.NewTag(*imageFlag, name.WithDefaultRegistry(""), name.WithDefaultTag(cmp.Or(*version, "dev")))
	if err != nil || tag.RegistryStr() == "" {
		return fmt.Errorf("IMAGE=%s: want REGISTRY/REPOSITORY[:TAG], such as registry.example.com/steadwatch", *imageFlag)
	}
	*version = cmp.Or(*version, tag.TagStr())

	switch {
	case command == "image":
		reference, err := pushImage(tag)
		fmt.Println(reference)
		return err
	case command == "deploy":
		return deploy(tag, args[1:])
	case command == "release" && len(args) == 2:
		return release(tag, args[1])
	}
	return errors.New("usage: release [FLAGS] image | deploy OVERLAY... | release DIRECTORY")
}

// deploy pushes the image and applies the overlays with its digest. The steps that can fail quickly come first.
func deploy(tag name.Tag, overlays []string) error {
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
		return fmt.Errorf("OVERLAYS=%s: no container has the image %s to replace", overlays, placeholder)
	}
	reference, err := pushImage(tag)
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
func compile(command, platform string) ([]byte, error) {
	log.Printf("compiling %s for %s", command, platform)
	dir, err := os.MkdirTemp("", "steadwatch-release-")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir)
	file := filepath.Join(dir, command)
	goos, goarch, _ := strings.Cut(platform, "/")
	build := exec.Command("go", "build", "-trimpath", "-buildvcs=false",
		"-ldflags=-s -w -X main.version="+*version, "-o", file, "./cmd/"+command)
	build.Env = append(os.Environ(), "CGO_ENABLED=0", "GOOS="+goos, "GOARCH="+goarch, "GOAMD64=v1", "GOARM64=v8.0")
	if _, err := output(build); err != nil {
		return nil, err
	}
	return os.ReadFile(file)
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
