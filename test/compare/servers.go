package main

import (
	"bytes"
	"fmt"
	"log"
	"os"
	"os/exec"
	"strings"

	"github.com/steadwatch/steadwatch/pkg/testing/controlplane"
)

// describeServers prints the version and the kind of build of kube-apiserver and etcd. It ends the
// benchmark if kube-apiserver is not optimized, because the API server does most of the work. etcd
// may be any build, because the control plane can only compile it, and does so without inlining.
func describeServers() {
	apiServer := must(controlplane.Build(ctx, os.Stderr, "kube-apiserver"))[0]
	etcd := must(controlplane.Build(ctx, os.Stderr, "etcd"))[0]
	apiServerBuild, optimized := describeBuild(must(os.ReadFile(apiServer)))
	if !optimized {
		log.Fatalf("%s is %s, but the benchmarks need a release build or the default compiler flags. "+
			"Set STEADWATCH_K8S=conda-forge, or unset it and set KUBEBUILDER_ASSETS to a directory with such a kube-apiserver. "+
			"docs/reference/performance.md shows how to compile one.", apiServer, apiServerBuild)
	}
	etcdBuild, _ := describeBuild(must(os.ReadFile(etcd)))
	fmt.Printf("- kube-apiserver (%s) is %s.\n- etcd (%s) is %s.\n\n", version(apiServer), apiServerBuild, version(etcd), etcdBuild)
}

// version returns the last word of the first line that a server prints for --version.
func version(path string) string {
	line, _, _ := strings.Cut(string(must(exec.Command(path, "--version").Output())), "\n")
	return line[strings.LastIndex(line, " ")+1:]
}

// describeBuild says how a Go binary was compiled, and reports whether the compiler ran with its
// default optimizations. Go records only the last -gcflags of a build, so any -gcflags counts as
// not optimized.
func describeBuild(binary []byte) (description string, optimized bool) {
	switch {
	case buildSetting(binary, "-compiler") == "":
		return "a binary without Go build information", false
	case buildSetting(binary, "-gcflags") != "":
		return "compiled with -gcflags", false
	case strings.Contains(buildSetting(binary, "-tags"), "notest"): // Kubernetes' release scripts set this tag.
		return "a release build", true
	}
	return "compiled with the default flags", true
}

// buildSetting returns the value that "go version -m" shows for a build setting, or "" if the
// setting is absent. It searches the bytes of the binary, because debug/buildinfo rejects the ELF
// headers of conda-forge's kube-apiserver.
func buildSetting(binary []byte, key string) string {
	_, rest, _ := bytes.Cut(binary, []byte("\nbuild\t"+key+"="))
	value, _, _ := bytes.Cut(rest, []byte("\n"))
	return string(value)
}
