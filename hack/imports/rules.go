package main

// layers lists the folders of pkg, from the lowest layer to the highest, as ARCHITECTURE.md does. A
// package belongs to the longest folder that contains it, and must not import a higher layer.
var layers = [][]string{
	{"apis", "generated", "internal"},
	{"informer"},
	{"informer/shared", "informer/adapter", "informer/informermetrics"},
	{"canary", "conversion"},
	{"controller"},
	{"controller/reconcile"},
	{"controller/reconcile/external", "controller/reconcile/job"},
	{"controller/webapp", "controller/applicationroute"},
	{"process"},
	{"manager"},
	{"testing"},
}

// rule forbids some packages to import some others.
type rule struct {
	importers, forbidden packageSet
	includesTests        bool
	includesIndirect     bool
	reason               string
}

// packageSet selects packages by patterns. As for the go command, a pattern that ends in "/..."
// matches a package and all below it. The packages of this repository start with "./".
type packageSet struct{ include, exclude []string }

func only(patterns ...string) packageSet { return packageSet{include: patterns} }

func (s packageSet) except(patterns ...string) packageSet {
	s.exclude = patterns
	return s
}

var (
	repository = only("./...")
	// What is in the root module's go.mod reaches everybody who embeds Steadwatch.
	rootModule = repository.except("./examples/...", "./test/...", "./hack/tools/...")
)

func notInRootModule(pattern, reason string) rule {
	return rule{importers: rootModule, forbidden: only(pattern), includesTests: true, includesIndirect: true, reason: reason}
}

var rules = []rule{
	notInRootModule("sigs.k8s.io/controller-runtime/...", "it hides the pipeline, and Steadwatch is for platforms that avoid it"),
	notInRootModule("k8s.io/kubernetes/...", "it has no stable API, and depends on the whole control plane"),
	notInRootModule("k8s.io/apiserver/...", "a client has no use for server code, whose dependencies collide with an embedder's"),
	notInRootModule("k8s.io/component-base/...", "it registers flags and metrics globally, which an embedder cannot prevent"),
	notInRootModule("k8s.io/apiextensions-apiserver/...", "it is server code, and the CRDs are plain YAML"),
	notInRootModule("go.etcd.io/etcd/...", "only the API server speaks to etcd"),
	{
		importers:     repository,
		forbidden:     only("github.com/stretchr/testify/...", "github.com/onsi/..."),
		includesTests: true,
		reason:        "tests are plain Go, because go-cmp and the standard library say more when they fail",
	},
	{
		importers:        only("./cmd/controller", "./cmd/kubectl-steadwatch"),
		forbidden:        only("./pkg/testing/...", "./pkg/manager"),
		includesIndirect: true,
		reason:           "these programs contain no test code, and show that the public parts are enough without the manager",
	},
	{
		importers: only("./pkg/informer", "./pkg/informer/internal/...", "./pkg/controller", "./pkg/canary", "./pkg/internal/..."),
		forbidden: repository.except("./pkg/informer/internal/...", "./pkg/controller/internal/...", "./pkg/internal/..."),
		reason:    "informer, controller and canary are each usable alone, so pass a function or a value instead",
	},
	{
		importers: only("./pkg/conversion"),
		forbidden: only("./...", "k8s.io/client-go/..."),
		reason:    "the scaffold imports conversion and must compile quickly, so only package webhook sends requests",
	},
	{
		importers: only("./pkg/informer/adapter/...", "./pkg/informer/shared/..."),
		forbidden: repository.except("./pkg/informer", "./pkg/informer/internal/...", "./pkg/internal/..."),
		reason:    "adapter and shared build on informer alone",
	},
	{
		importers: only("./pkg/controller/reconcile/child/internal/..."),
		forbidden: only("./...", "k8s.io/client-go/...").
			except("./pkg/controller/internal/builtin", "./pkg/controller/reconcile/child/internal/..."),
		includesTests: true,
		reason:        "only package child knows clients, informers and owners, so that its algorithms can be read and tested alone",
	},
	{
		importers: only("./cmd/...", "./pkg/...").except(
			"./cmd/controller", "./pkg/manager", "./pkg/process/metrics", "./pkg/process/runner", "./pkg/informer/informermetrics"),
		forbidden:     only("github.com/prometheus/client_golang/..."),
		includesTests: true,
		reason:        "only the collectors and the assemblies import it, so that an embedder can use another metrics library",
	},
}
