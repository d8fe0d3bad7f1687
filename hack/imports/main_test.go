package main

import (
	"strings"
	"testing"
)

func TestViolations(t *testing.T) {
	const isTest, isIndirect = "test", "indirect"
	for _, test := range []struct{ importer, imported, how, want string }{
		{importer: "./pkg/process", imported: "./pkg/manager", want: "higher layer"},
		{importer: "./pkg/process", imported: "./pkg/manager", how: isTest},
		{importer: "./pkg/controller/reconcile/child", imported: "./pkg/controller/webapp", want: "higher layer"},
		{importer: "./pkg/controller/webapp", imported: "./pkg/controller/reconcile/child"},
		{importer: "./pkg/new", imported: "fmt", want: "in no layer"},
		{importer: "./pkg/controller", imported: "./pkg/informer", want: "usable alone"},
		{importer: "./pkg/controller", imported: "./pkg/informer", how: isTest},
		{importer: "./pkg/informer/shared", imported: "./pkg/informer/adapter", want: "informer alone"},
		{importer: "./pkg/canary", imported: "k8s.io/apiserver/pkg/server", how: isIndirect, want: "server code"},
		{importer: "./pkg/canary", imported: "k8s.io/apiserver-tools"},
		{importer: "./cmd/sweep", imported: "sigs.k8s.io/controller-runtime", how: isTest, want: "avoid it"},
		{importer: "./test/compare", imported: "sigs.k8s.io/controller-runtime"},
		{importer: "./test/e2e", imported: "github.com/onsi/gomega", how: isTest, want: "plain Go"},
		{importer: "./cmd/controller", imported: "./pkg/manager", how: isIndirect, want: "public parts"},
		{importer: "./pkg/controller/reconcile/child/internal/removal", imported: "k8s.io/client-go/rest", want: "only package child"},
		{importer: "./pkg/process", imported: "github.com/prometheus/client_golang/prometheus", want: "collectors"},
		{importer: "./pkg/process", imported: "github.com/prometheus/client_golang/prometheus", how: isIndirect},
	} {
		expand := strings.NewReplacer("./", module+"/").Replace
		p := goPackage{ImportPath: expand(test.importer), Deps: []string{expand(test.imported)}}
		if test.how != isIndirect {
			p.Imports = p.Deps
		}
		if test.how == isTest {
			p.ForTest = p.ImportPath
			p.ImportPath += "_test [" + p.ForTest + ".test]"
		}

		got := strings.Join(violations(p), "\n")

		if !strings.Contains(got, test.want) || (test.want == "" && got != "") {
			t.Errorf("%+v: got the violations %q", test, got)
		}
	}
}
