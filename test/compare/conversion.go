package main

import (
	"bytes"
	"context"
	"encoding/pem"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"os"
	"strconv"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/apimachinery/pkg/util/yaml"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/tools/pager"
	"k8s.io/client-go/util/workqueue"
	peerconversion "sigs.k8s.io/controller-runtime/pkg/webhook/conversion"

	"github.com/steadwatch/steadwatch/pkg/conversion"
	"github.com/steadwatch/steadwatch/pkg/testing/controlplane"
)

const (
	conversionPeer = "controller-runtime"
	siteGroup      = "compare.example.com"
	handlerCPU     = "CPU of the handler alone, without HTTPS (s)"
)

const siteCRD = `
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: sites.compare.example.com
  annotations: {moves.steadwatch.tejo.dev/v2: "spec.image:spec.container.image"}
spec:
  group: compare.example.com
  scope: Cluster
  names: {kind: Site, plural: sites}
  versions:
  - name: v1
    served: true
    storage: true
    schema:
      openAPIV3Schema:
        type: object
        properties:
          spec: {type: object, properties: {image: {type: string}, env: &env {type: object, additionalProperties: {type: string}}}}
          status: &status {type: object, x-kubernetes-preserve-unknown-fields: true}
  - name: v2
    served: true
    storage: false
    schema:
      openAPIV3Schema:
        type: object
        properties:
          spec: {type: object, properties: {container: {type: object, properties: {image: {type: string}}}, env: *env}}
          status: *status`

const siteObject = `
apiVersion: compare.example.com/v1
kind: Site
metadata: {labels: {team: shop}}
spec:
  image: nginx:1.28
  env: {LOG_LEVEL: info, REGION: eu-west-1, DATABASE: "postgres://db.shop/orders"}
status:
  conditions:
  - {type: Ready, status: "True", reason: Available, message: All pods are ready., lastTransitionTime: "2026-01-01T00:00:00Z"}
  - {type: Progressing, status: "False", reason: Available, message: "", lastTransitionTime: "2026-01-01T00:00:00Z"}`

// compareConversion lists objects from etcd in another version than the stored one. The API server then calls the webhook once
// for each object. Both webhooks run behind the same HTTPS server of the standard library.
func compareConversion() {
	// A list from the watch cache would call no webhook. The same conversions fill that cache when the API server starts.
	c := startClusterWith(controlplane.Config{ExtraAPIServerArgs: []string{"--watch-cache=false"}})
	defer c.Stop()
	client := dynamic.NewForConfigOrDie(c.Config())
	sites := func(version string) dynamic.ResourceInterface {
		return client.Resource(schema.GroupVersionResource{Group: siteGroup, Version: version, Resource: "sites"})
	}
	crd, site := &unstructured.Unstructured{}, &unstructured.Unstructured{}
	check(yaml.Unmarshal([]byte(siteCRD), &crd.Object))
	check(yaml.Unmarshal([]byte(siteObject), &site.Object))
	check(conversion.Configure(crd, types.NamespacedName{Namespace: "default", Name: "unused"}))
	check(c.Apply(ctx, must(crd.MarshalJSON())))

	r, stored := results{}, 0
	var phases []string
	for text := range strings.SplitSeq(*listSizes, ",") {
		size, phase := must(strconv.Atoi(text)), text+" objects"
		workqueue.ParallelizeUntil(ctx, 4, size-stored, func(n int) {
			named := site.DeepCopy()
			named.SetName(fmt.Sprint("site-", stored+n))
			must(sites("v1").Create(ctx, named, metav1.CreateOptions{}))
		})
		stored, phases = size, append(phases, phase)
		for range *rounds {
			for _, name := range []string{ours, conversionPeer} {
				measured := c.measureConversion(name, crd.DeepCopy(), sites("v2"), size)
				measured[handlerCPU] = measureHandler(name, crd, must(sites("v1").Get(ctx, "site-0", metav1.GetOptions{})), size)
				r.add(phase, name, measured)
			}
		}
	}
	r.print("A list of objects that are stored in another version", phases, elapsed, clientCPU, handlerCPU, serverCPU)
}

func (c *cluster) measureConversion(name string, crd *unstructured.Unstructured, sites dynamic.ResourceInterface, size int) sample {
	p := c.start(os.Args[0], "run-conversion", name)
	defer p.stop()
	var url, caBundle string
	must(fmt.Fscanf(p.stdout, "%s %q\n", &url, &caBundle))
	check(conversion.Redirect(crd, url, []byte(caBundle)))
	check(c.Apply(ctx, must(crd.MarshalJSON())))
	// The previous webhook has stopped, so a request succeeds only once the API server calls this one.
	check(wait.PollUntilContextCancel(ctx, 100*time.Millisecond, true, func(ctx context.Context) (bool, error) {
		_, err := sites.List(ctx, metav1.ListOptions{Limit: 100})
		return err == nil, nil
	}))
	c.waitUntilQuiet(p)

	before := c.usage(p)
	// Pages keep each request within the API server's timeout.
	var converted int
	pages := pager.New(func(ctx context.Context, options metav1.ListOptions) (runtime.Object, error) {
		return sites.List(ctx, options)
	})
	check(pages.EachListItem(ctx, metav1.ListOptions{}, func(site runtime.Object) error {
		if image, _, _ := unstructured.NestedString(site.(*unstructured.Unstructured).Object, "spec", "container", "image"); image != "" {
			converted++
		}
		return nil
	}))
	measured := c.usage(p).since(before)
	if converted != size {
		log.Panicf("got %d converted objects, want %d", converted, size)
	}
	return measured
}

// measureHandler returns the CPU time that this process needs to pass count reviews of a stored object to a handler.
func measureHandler(name string, crd, stored *unstructured.Unstructured, count int) float64 {
	path, _, _ := unstructured.NestedString(crd.Object, "spec", "conversion", "webhook", "clientConfig", "service", "path")
	review := fmt.Appendf(nil, `{"apiVersion":"apiextensions.k8s.io/v1","kind":"ConversionReview",`+
		`"request":{"uid":"1","desiredAPIVersion":"%s/v2","objects":[%s]}}`, siteGroup, must(stored.MarshalJSON()))
	handler, request := newConversionHandler(name), httptest.NewRequest(http.MethodPost, path, nil)
	before := cpuSeconds(os.Getpid())
	for range count {
		request.Body = io.NopCloser(bytes.NewReader(review))
		response := httptest.NewRecorder()
		handler.ServeHTTP(response, request)
		if !bytes.Contains(response.Body.Bytes(), []byte(`"container":{"image"`)) {
			log.Panicf("got the response %s, want a converted object", response.Body)
		}
	}
	return cpuSeconds(os.Getpid()) - before
}

func newConversionHandler(name string) http.Handler {
	if name == ours {
		return http.HandlerFunc(conversion.Handle)
	}
	scheme := runtime.NewScheme()
	scheme.AddKnownTypeWithName(schema.GroupVersionKind{Group: siteGroup, Version: "v1", Kind: "Site"}, &siteV1{})
	scheme.AddKnownTypeWithName(schema.GroupVersionKind{Group: siteGroup, Version: "v2", Kind: "Site"}, &siteV2{})
	return peerconversion.NewWebhookHandler(scheme, peerconversion.NewRegistry())
}

// runConversion is the measured process. It prints its URL and its certificate.
func runConversion(name string) {
	server := httptest.NewTLSServer(newConversionHandler(name))
	fmt.Printf("%s %q\n", server.URL, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}))
	select {}
}
