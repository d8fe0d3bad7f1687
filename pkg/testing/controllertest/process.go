package controllertest

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/discovery"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/rest"

	"github.com/steadwatch/steadwatch/pkg/controller/reconcile/status"
	"github.com/steadwatch/steadwatch/pkg/testing/controlplane"
	"github.com/steadwatch/steadwatch/pkg/testing/internal/kubeconfig"
	"github.com/steadwatch/steadwatch/pkg/testing/poll"
)

const (
	runMainVariable = "CONTROLLERTEST_RUN_MAIN"
	// mutationDetectorDelay is how long a process keeps running after its test. client-go's cache
	// mutation detector checks once per second, so it would miss a mutation at the end of a test.
	mutationDetectorDelay = 1500 * time.Millisecond
	// authorizerDelay is how long the API server may take to honor a new role.
	authorizerDelay = 10 * time.Second
)

// canRunMain is true once TestMain has called RunMainIfRequested.
var canRunMain bool

// RunMainIfRequested lets a test binary act as the program that it tests. This saves a build, and
// "go test -race" then also covers the program. Call it at the start of TestMain. If the
// environment variable CONTROLLERTEST_RUN_MAIN is set, it calls main and exits.
func RunMainIfRequested(main func()) {
	if os.Getenv(runMainVariable) != "" {
		main()
		os.Exit(0)
	}
	canRunMain = true
}

// Process is a program that [StartProcess] has started. Call its methods on the test's goroutine.
type Process struct {
	// The addresses on which the program listens, as host:port.
	HealthAddress, MetricsAddress, DebugAddress string

	t       testing.TB
	config  *rest.Config
	command *exec.Cmd
	exited  chan struct{} // closed when the program has exited
}

// StartProcess runs the main function that was passed to [RunMainIfRequested] in a new process, and
// waits until /readyz passes. The program must have the flags of manager.NewOptions. It gets the
// given flags, the test's environment, and the credentials in config. It logs to the test's output.
//
// The program runs with client-go's cache mutation detector, which panics if an object that a watch
// has delivered is modified. At the end of the test, the program gets SIGTERM. The test fails
// unless the program exits with code 0.
func StartProcess(t testing.TB, config *rest.Config, flags ...string) *Process {
	t.Helper()
	if !canRunMain {
		t.Fatal("StartProcess has no program to run: call controllertest.RunMainIfRequested(main) in TestMain")
	}
	kubeconfigFile := filepath.Join(t.TempDir(), "kubeconfig")
	if err := kubeconfig.Write(kubeconfigFile, config, "test", ""); err != nil {
		t.Fatal(err)
	}
	p := &Process{
		HealthAddress: freeAddress(t), MetricsAddress: freeAddress(t), DebugAddress: freeAddress(t),
		t: t, config: config, exited: make(chan struct{}),
	}
	p.command = exec.Command(os.Args[0], "--kubeconfig="+kubeconfigFile, "--health-probe-bind-address="+p.HealthAddress,
		"--metrics-bind-address="+p.MetricsAddress, "--debug-bind-address="+p.DebugAddress)
	p.command.Args = append(p.command.Args, flags...)
	p.command.Env = append(os.Environ(), runMainVariable+"=true", "KUBE_CACHE_MUTATION_DETECTOR=true", "KUBECONFIG="+kubeconfigFile)
	p.command.Stdout = t.Output()
	p.command.Stderr = t.Output()
	p.command.SysProcAttr = controlplane.ChildAttributes()
	if err := p.command.Start(); err != nil {
		t.Fatal(err)
	}
	go func() {
		defer close(p.exited)
		if err := p.command.Wait(); err != nil {
			t.Errorf("the program failed: %v", err)
		}
	}()
	t.Cleanup(func() {
		time.Sleep(mutationDetectorDelay)
		<-p.Terminate()
	})
	p.waitFor("/readyz", p.checkReadyz)
	return p
}

// Terminate sends SIGTERM, and returns a channel that is closed when the program has exited.
func (p *Process) Terminate() <-chan struct{} {
	_ = p.command.Process.Signal(syscall.SIGTERM) // the program may have exited already
	return p.exited
}

// WaitForReady waits until at least one object of the resource exists, and all objects of the
// resource have the condition Ready=True for their current generation. It lists the objects in all
// namespaces with the program's credentials. It fails the test after a minute, or sooner if the
// program exits or lacks a permission.
func (p *Process) WaitForReady(resource schema.GroupVersionResource) {
	p.t.Helper()
	client := dynamic.NewForConfigOrDie(p.config).Resource(resource)
	p.waitFor(resource.Resource+" to become Ready", func() error {
		list, err := client.List(p.t.Context(), metav1.ListOptions{})
		if err != nil {
			return err
		}
		if len(list.Items) == 0 {
			return errors.New("got no objects, want at least one")
		}
		for _, object := range list.Items {
			err = errors.Join(err, checkReadyCondition(object))
		}
		return err
	})
}

func (p *Process) waitFor(what string, check func() error) {
	p.t.Helper()
	start := time.Now()
	poll.EventuallyWithin(p.t, time.Minute, what, func() error {
		select {
		case <-p.exited:
			p.t.Fatalf("the program exited while the test waited for %s", what)
		default:
		}
		err := check()
		if err != nil && time.Since(start) > authorizerDelay {
			p.failIfPermanent(err)
		}
		return err
	})
}

// unsyncedCache matches the message of /readyz for an informer that has not synced.
var unsyncedCache = regexp.MustCompile(`the cache of (\S+) has not synced`)

// failIfPermanent fails the test if err shows a mistake that waiting cannot fix. The API server
// checks permissions first, so it reports a misspelled resource as forbidden too.
func (p *Process) failIfPermanent(err error) {
	p.t.Helper()
	if match := unsyncedCache.FindStringSubmatch(err.Error()); match != nil && p.isUnknown(schema.ParseGroupResource(match[1])) {
		p.t.Fatalf("no such resource exists: %s: check the plural that the program passes to WithResource, or install the CRD", match[1])
	}
	if strings.Contains(err.Error(), `User "system:serviceaccount:`) {
		p.t.Fatalf("the program lacks a permission: add it to the program's role or RBAC markers: %v", err)
	}
}

// isUnknown reports whether discovery shows that the API server does not serve the resource.
func (p *Process) isUnknown(resource schema.GroupResource) bool {
	_, lists, err := discovery.NewDiscoveryClientForConfigOrDie(p.config).ServerGroupsAndResources()
	served, parseErr := discovery.GroupVersionResources(lists)
	for r := range served {
		if r.GroupResource() == resource {
			return false
		}
	}
	return err == nil && parseErr == nil
}

func (p *Process) checkReadyz() error {
	response, err := http.Get("http://" + p.HealthAddress + "/readyz")
	if err != nil {
		return err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("got %s: %s", response.Status, body)
	}
	return err
}

func checkReadyCondition(object unstructured.Unstructured) error {
	var typed struct {
		Status struct {
			Conditions []metav1.Condition `json:"conditions"`
		} `json:"status"`
	}
	if err := runtime.DefaultUnstructuredConverter.FromUnstructured(object.Object, &typed); err != nil {
		return err
	}
	switch ready := meta.FindStatusCondition(typed.Status.Conditions, status.ConditionReady); {
	case ready == nil || ready.ObservedGeneration != object.GetGeneration():
		return fmt.Errorf("%s has no Ready condition for generation %d", object.GetName(), object.GetGeneration())
	case ready.Status != metav1.ConditionTrue:
		return fmt.Errorf("%s is not Ready: %s: %s", object.GetName(), ready.Reason, ready.Message)
	}
	return nil
}

func freeAddress(t testing.TB) string {
	t.Helper()
	port, err := controlplane.FreePort()
	if err != nil {
		t.Fatal(err)
	}
	return "127.0.0.1:" + port
}
