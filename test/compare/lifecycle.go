package main

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/dynamic"

	"github.com/steadwatch/steadwatch/pkg/apis/platform/v1alpha1"
	"github.com/steadwatch/steadwatch/pkg/testing/controlplane"
)

const (
	// plain names the contender that writes Deployments and Services without any controller.
	plain             = "plain"
	lifecycleReplicas = 3
	// quietPeriod ends each phase. It lets batched events, Events and the garbage collector finish.
	quietPeriod = 6 * time.Second
)

var (
	lifecyclePhases = []string{"create", "rollout", "delete"}

	webAppResource     = v1alpha1.SchemeGroupVersion.WithResource("webapps")
	deploymentResource = appsv1.SchemeGroupVersion.WithResource("deployments")
	serviceResource    = corev1.SchemeGroupVersion.WithResource("services")

	// manifests holds format strings, whose arguments are the name, the image, the replicas and
	// additional fields for the spec of a WebApp.
	manifests = map[schema.GroupVersionResource]string{
		webAppResource: `{apiVersion: platform.tejo.dev/v1alpha1, kind: WebApp, metadata: {name: %[1]s},
			spec: {image: "%[2]s", replicas: %[3]d, port: 8080, configRef: config, %[4]s}}`,
		deploymentResource: `{apiVersion: apps/v1, kind: Deployment, metadata: {name: %[1]s, labels: {app: %[1]s}}, spec: {replicas: %[3]d,
			selector: {matchLabels: {app: %[1]s}}, template: {metadata: {labels: {app: %[1]s, app.kubernetes.io/name: %[1]s}},
			spec: {containers: [{name: app, image: "%[2]s", ports: [{name: http, containerPort: 8080}],
			readinessProbe: {tcpSocket: {port: 8080}}, envFrom: [{configMapRef: {name: config}}],
			lifecycle: {preStop: {sleep: {seconds: 5}}}}]}}}}`,
		serviceResource: `{apiVersion: v1, kind: Service, metadata: {name: %[1]s},
			spec: {selector: {app: %[1]s}, ports: [{name: http, port: 8080}]}}`,
	}
)

// compareLifecycle measures applications whose pods run: their creation until they are ready, the
// rollout of a new image, and their deletion.
func compareLifecycle() {
	o := &operator{
		cluster:        startClusterWith(controlplane.Config{Full: true}),
		metricsAddress: freeAddress(),
		debugAddress:   freeAddress(),
	}
	defer o.Stop()
	defer func() { o.process.stop() }()
	idleRate := o.idleAllocationRate()
	for _, c := range lifecycleCases() {
		all := results{}
		for range *rounds {
			var limit map[string]sample
			for _, o.name = range []string{plain, ours, "update"} {
				measured := lifecycle{operator: o, lifecycleCase: c, idleRate: idleRate}.run()
				if o.name == plain {
					limit = measured
				}
				for _, phase := range lifecyclePhases {
					if o.name != plain {
						measured[phase][addedAllocs] = measured[phase][serverAllocs] - limit[phase][serverAllocs]
					}
					all.add(phase, o.name, measured[phase])
				}
			}
		}
		all.print(fmt.Sprintf("%d applications with %d pods that start in %s, and %s",
			*applications, lifecycleReplicas, c.podDelay, cmp.Or(c.extraSpec, "no drainTimeout")),
			lifecyclePhases, elapsed, serverAllocs, addedAllocs, clientAllocs, statusWrites)
	}
}

// lifecycleCase describes the applications of one section of the report.
type lifecycleCase struct {
	podDelay  string // how long a pod takes to start
	extraSpec string // additional fields for the spec of a WebApp
}

// lifecycleCases returns the cases that the flags select.
func lifecycleCases() (cases []lifecycleCase) {
	for delay := range strings.SplitSeq(*podDelays, ",") {
		cases = append(cases, lifecycleCase{podDelay: delay})
	}
	if *drainTimeout != "" {
		cases = append(cases, lifecycleCase{podDelay: cases[0].podDelay, extraSpec: "drainTimeout: " + *drainTimeout})
	}
	return cases
}

// idleAllocationRate returns how many millions of objects the idle API server allocates in a second.
func (c *cluster) idleAllocationRate() float64 {
	const period = 20 * time.Second
	time.Sleep(period) // the control plane is still starting
	first, second := c.scrapeServer(), c.scrapeServer()
	time.Sleep(period)
	return (allocations(second, c.scrapeServer()) - allocations(first, second)) / period.Seconds()
}

// lifecycle is the run of one contender, in a namespace of its own.
type lifecycle struct {
	*operator
	lifecycleCase
	idleRate  float64
	namespace string
	resources []schema.GroupVersionResource // what a user writes; the first reports the status
}

// run returns the cost of each phase.
func (l lifecycle) run() map[string]sample {
	namespace := &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{GenerateName: "team-"}}
	l.namespace = must(l.kube.CoreV1().Namespaces().Create(ctx, namespace, metav1.CreateOptions{})).Name
	check(l.Apply(ctx, []byte("apiVersion: v1\nkind: ConfigMap\nmetadata: {name: config, namespace: "+l.namespace+"}")))
	l.resources = []schema.GroupVersionResource{deploymentResource, serviceResource}
	if l.name != plain {
		l.resources = []schema.GroupVersionResource{webAppResource}
		l.measureStart("start", 0)
		defer l.process.stop()
	}
	return map[string]sample{
		"create":  l.measurePhase(func() { l.rollOut(1, l.resources) }),
		"rollout": l.measurePhase(func() { l.rollOut(2, l.resources[:1]) }),
		"delete":  l.measurePhase(l.deleteAll),
	}
}

// measurePhase returns the cost of phase, without the allocations of the idle control plane.
func (l lifecycle) measurePhase(phase func()) sample {
	serverBefore := l.scrapeServer()
	before := get(l.metricsAddress, "/metrics")
	began := time.Now()
	phase()
	s := sample{elapsed: time.Since(began).Seconds()}
	time.Sleep(quietPeriod)
	serverAfter := l.scrapeServer()
	s[serverAllocs] = allocations(serverBefore, serverAfter) - l.idleRate*time.Since(began).Seconds()
	if l.name != plain {
		s[clientAllocs] = allocations(before, get(l.metricsAddress, "/metrics"))
		const series = `apiserver_request_total.*resource="webapps".*subresource="status"`
		s[statusWrites] = increase(serverBefore, serverAfter, series) / float64(*applications)
	}
	return s
}

// rollOut applies the given generation of all applications, and waits until they are ready.
func (l lifecycle) rollOut(generation int64, resources []schema.GroupVersionResource) {
	l.writeAndWait(resources, func(client dynamic.ResourceInterface, resource schema.GroupVersionResource, name string) {
		image := fmt.Sprintf("starts-in-%s:%d", l.podDelay, generation)
		manifest := fmt.Appendf(nil, manifests[resource], name, image, lifecycleReplicas, l.extraSpec)
		must(client.Patch(ctx, name, types.ApplyPatchType, manifest, metav1.PatchOptions{FieldManager: "user"}))
	}, func(event watch.Event) bool {
		return isRolledOut(event.Object.(*unstructured.Unstructured), generation)
	})
}

// deleteAll deletes all applications, and waits until their pods are gone.
func (l lifecycle) deleteAll() {
	l.writeAndWait(l.resources, func(client dynamic.ResourceInterface, _ schema.GroupVersionResource, name string) {
		check(client.Delete(ctx, name, metav1.DeleteOptions{}))
	}, func(event watch.Event) bool { return event.Type == watch.Deleted })
	for len(must(l.kube.CoreV1().Pods(l.namespace).List(ctx, metav1.ListOptions{Limit: 1})).Items) > 0 {
		time.Sleep(time.Second)
	}
}

// writeAndWait calls write for each resource of each application. It returns when isDone has been
// true for an event of each application. Only a few applications change at a time. Otherwise the rate
// limit of kube-controller-manager would determine how long a rollout takes, and not the pods.
func (l lifecycle) writeAndWait(resources []schema.GroupVersionResource,
	write func(dynamic.ResourceInterface, schema.GroupVersionResource, string), isDone func(watch.Event) bool) {
	client := dynamic.NewForConfigOrDie(l.Config())
	options := metav1.ListOptions{ResourceVersion: "0", TimeoutSeconds: new(int64(600))}
	events := must(client.Resource(resources[0]).Namespace(l.namespace).Watch(ctx, options))
	defer events.Stop()
	for started, done := 0, sets.New[string](); done.Len() < *applications; {
		for ; started < min(done.Len()+*atOnce, *applications); started++ {
			for _, resource := range resources {
				write(client.Resource(resource).Namespace(l.namespace), resource, fmt.Sprint("app-", started))
			}
		}
		event, isOpen := <-events.ResultChan()
		if !isOpen {
			panic("the contender does not finish: see bin/compare.log")
		}
		if isDone(event) {
			done.Insert(event.Object.(metav1.Object).GetName())
		}
	}
}

// isRolledOut reports whether a WebApp or a Deployment has only ready pods of the given generation.
func isRolledOut(o *unstructured.Unstructured, generation int64) bool {
	field := func(name string) int64 {
		value, _, _ := unstructured.NestedInt64(o.Object, "status", name)
		return value
	}
	conditions, _, _ := unstructured.NestedSlice(o.Object, "status", "conditions")
	isNotReady := func(c any) bool {
		return c.(map[string]any)["type"] == "Ready" && c.(map[string]any)["status"] != "True"
	}
	return field("observedGeneration") >= generation && !slices.ContainsFunc(conditions, isNotReady) &&
		field("replicas") == lifecycleReplicas && field("updatedReplicas") == lifecycleReplicas &&
		field("readyReplicas") == lifecycleReplicas
}
