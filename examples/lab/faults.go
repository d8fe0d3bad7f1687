package main

import (
	"context"
	_ "embed"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	coordinationv1 "k8s.io/api/coordination/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/dynamic"

	api "example.com/platform/apis/example/v1"
	"github.com/steadwatch/steadwatch/pkg/testing/controlplane"
	"github.com/steadwatch/steadwatch/pkg/testing/faultproxy"
)

// The parts in this file run byhand-hardened, which maintains a Deployment for each Foo.

//go:embed record/crd.yaml
var unvalidatedFooCRD []byte

// startHardened starts byhand-hardened, with the Foos of the given replicas, and returns the URL of
// its /healthz.
func (l *lab) startHardened(ctx context.Context, replicasByName map[string]string) (healthz string, _ error) {
	if err := l.control.Apply(ctx, unvalidatedFooCRD); err != nil {
		return "", err
	}
	// Without the Lease of the previous part, the new process leads at once.
	for _, resource := range []schema.GroupVersionResource{
		api.SchemeGroupVersion.WithResource("foos"), appsv1.SchemeGroupVersion.WithResource("deployments"),
		coordinationv1.SchemeGroupVersion.WithResource("leases"),
	} {
		objects := dynamic.NewForConfigOrDie(l.control.Config()).Resource(resource).Namespace(l.namespace)
		if err := objects.DeleteCollection(ctx, metav1.DeleteOptions{}, metav1.ListOptions{}); err != nil {
			return "", err
		}
	}
	for name, replicas := range replicasByName {
		const foo = `{apiVersion: example.com/v1, kind: Foo, metadata: {name: %s, namespace: %s},
  spec: {deploymentName: %[1]s, replicas: %[3]s}}`
		if err := l.control.Apply(ctx, fmt.Appendf(nil, foo, name, l.namespace, replicas)); err != nil {
			return "", err
		}
	}
	port, err := controlplane.FreePort()
	if err != nil {
		return "", err
	}
	address := "127.0.0.1:" + port
	err = l.startProgram(hardened, "-lease-namespace", l.namespace, "-address", address,
		"-canary-interval=500ms", "-max-retry-delay=1s", "-skip_headers")
	if err != nil {
		return "", err
	}
	return "http://" + address + "/healthz", l.controller.await(ctx, io.Discard, l.patience, acquiredLease)
}

// expect shows the program's output until condition is true. If that takes too long, it returns an
// error with the given text.
func (l *lab) expect(ctx context.Context, failure string, condition func() bool) error {
	for start := time.Now(); !condition(); {
		if time.Since(start) > l.patience() {
			return errors.New(failure)
		}
		if err := l.followFor(ctx, 100*time.Millisecond); err != nil {
			return err
		}
	}
	return nil
}

func (l *lab) expectDeployment(ctx context.Context, failure string) error {
	err := l.expect(ctx, failure, func() bool {
		_, err := l.client.AppsV1().Deployments(l.namespace).Get(ctx, web, metav1.GetOptions{})
		return err == nil
	})
	if err == nil {
		l.say("The Foo web has its Deployment.")
	}
	return err
}

func (l *lab) undecodableObject(ctx context.Context) error {
	l.say(`The Foo bad has replicas: "many", and the Foo web is valid. Starting byhand-hardened.`)
	if _, err := l.startHardened(ctx, map[string]string{"bad": "many", web: "1"}); err != nil {
		return err
	}
	if err := l.await(ctx, decodeError); err != nil {
		return err
	}
	return l.expectDeployment(ctx, "the valid Foo web has no Deployment")
}

func (l *lab) silentWatches(ctx context.Context) error {
	l.say("Starting byhand-hardened, with the canary's limit shortened from 5 minutes to 2.5 seconds.")
	healthz, err := l.startHardened(ctx, map[string]string{web: "1"})
	if err != nil {
		return err
	}
	if err := l.expectDeployment(ctx, "the Foo web has no Deployment"); err != nil {
		return err
	}
	// The canary fails only if it has worked before, so give it time for several writes.
	if err := l.followFor(ctx, 4*time.Second); err != nil {
		return err
	}

	l.say("Silencing all watches. They stay open, and there is no error.")
	l.proxy.Add(faultproxy.Rule{Match: faultproxy.IsWatch, Freeze: true})
	// Three seconds are long enough for the canary to report the silent watch.
	if err := l.followFor(ctx, 3*time.Second); err != nil {
		return err
	}
	err = l.expect(ctx, "/healthz still responds with ok, although no watch delivers anything", func() bool {
		response, err := http.Get(healthz)
		return err == nil && response.Body.Close() == nil && response.StatusCode != http.StatusOK
	})
	if err == nil {
		l.say("/healthz fails, so the kubelet would restart the pod.")
	}
	return err
}

func (l *lab) longOutage(ctx context.Context) error {
	const failures = 12
	l.say("Starting byhand-hardened, with its cap shortened from 30 seconds to 1. Every creation of a Deployment will fail.")
	lift := l.proxy.Add(faultproxy.Rule{URL: "/deployments", Method: http.MethodPost, Status: http.StatusServiceUnavailable})
	if _, err := l.startHardened(ctx, map[string]string{web: "1"}); err != nil {
		return err
	}
	for range failures {
		if err := l.controller.await(ctx, io.Discard, func() time.Duration { return time.Minute }, reconcileFailed); err != nil {
			return err
		}
	}
	lift()
	l.say(fmt.Sprintf("The outage has ended after %d failed reconciles.", failures))
	return l.expectDeployment(ctx, "the Foo web still has no Deployment, although nothing fails any more")
}
