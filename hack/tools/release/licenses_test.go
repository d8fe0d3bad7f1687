package main

import (
	"archive/tar"
	"io"
	"strings"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
)

func TestImageHasTheLicensesOfItsCode(t *testing.T) {
	t.Chdir("../../..")
	licenses, err := collectLicenses("linux/amd64")
	if err != nil {
		t.Fatal(err)
	}
	image, err := newImage([]byte("binary"), licenses, &v1.ConfigFile{})
	if err != nil {
		t.Fatal(err)
	}

	got := map[string]string{}
	archive := tar.NewReader(mutate.Extract(image))
	for header, err := archive.Next(); err == nil; header, err = archive.Next() {
		content, _ := io.ReadAll(archive) // an error shows as missing content
		got[header.Name] = string(content)
	}
	for file, want := range map[string]string{
		"controller":          "binary",
		"licenses/go/LICENSE": "The Go Authors",
		"licenses/github.com/steadwatch/steadwatch/LICENSE":              "Apache License",
		"licenses/github.com/prometheus/client_golang/NOTICE":            "Prometheus",
		"licenses/k8s.io/client-go/LICENSE":                              "Apache License",
		"licenses/k8s.io/apimachinery/third_party/forked/golang/LICENSE": "The Go Authors",
	} {
		if !strings.Contains(got[file], want) {
			t.Errorf("%s: got %.100q, want a file that contains %q", file, got[file], want)
		}
	}
}

func TestPackageWithoutALicenseIsAnError(t *testing.T) {
	err := addLicenses(map[string][]byte{}, "example.com/a", "example.com/a", t.TempDir())
	if err == nil || !strings.Contains(err.Error(), "example.com/a has no license file") {
		t.Errorf("got the error %v, want one that names the package", err)
	}
}
