package informer

import (
	"context"
	"fmt"
	"reflect"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/kubernetes/scheme"
	"k8s.io/client-go/restmapper"
	"k8s.io/client-go/tools/cache"
	"sigs.k8s.io/yaml"

	"github.com/steadwatch/steadwatch/pkg/informer"
	"github.com/steadwatch/steadwatch/pkg/testing/controlplane"
	"github.com/steadwatch/steadwatch/test/e2e"
)

const (
	podSpec  = `{containers: [{name: a, image: a}]}`
	workload = `selector: {matchLabels: {a: b}}, template: {metadata: {labels: {a: b}}, spec: ` + podSpec + `}`
	jobSpec  = `{template: {spec: {restartPolicy: Never, containers: [{name: a, image: a}]}}}`
	roleRef  = `roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: view}, subjects: [{kind: User, name: a}]`
	rules    = `rules: [{apiGroups: [""], resources: [pods], verbs: [get]}]`
	webhooks = `webhooks: [{name: a.example.com, sideEffects: None, admissionReviewVersions: [v1], clientConfig: {url: "https://a"}}]`
	volume   = `accessModes: [ReadWriteOnce]`
	requests = `devices: {requests: [{name: a, exactly: {deviceClassName: a}}]}`
)

// builtInKinds maps the API version and the kind of each built-in kind that is simple to create to the fields of a valid object.
var builtInKinds = map[string]string{
	"v1 ConfigMap":             `data: {a: b}`,
	"v1 Endpoints":             `subsets: [{addresses: [{ip: 10.0.0.1}]}]`,
	"v1 Event":                 `message: a, involvedObject: {namespace: default}`,
	"v1 LimitRange":            `spec: {limits: [{type: PersistentVolumeClaim, max: {storage: 1Ti}}]}`,
	"v1 Namespace":             `spec: {}`,
	"v1 Node":                  `spec: {unschedulable: true}, status: {addresses: [{type: Hostname, address: a}]}`,
	"v1 PersistentVolume":      `spec: {` + volume + `, capacity: {storage: 1Gi}, hostPath: {path: /a}}`,
	"v1 PersistentVolumeClaim": `spec: {` + volume + `, resources: {requests: {storage: 1Gi}}}`,
	"v1 Pod":                   `spec: ` + podSpec,
	"v1 PodTemplate":           `template: {spec: ` + podSpec + `}`,
	"v1 ReplicationController": `spec: {template: {metadata: {labels: {a: b}}, spec: ` + podSpec + `}}`,
	"v1 ResourceQuota":         `spec: {hard: {count/widgets.example.com: 1}}`,
	"v1 Secret":                `stringData: {password: swordfish}`,
	"v1 Service":               `spec: {ports: [{port: 80}]}`,
	"v1 ServiceAccount":        `imagePullSecrets: [{name: a}]`,

	"admissionregistration.k8s.io/v1 MutatingWebhookConfiguration":   webhooks,
	"admissionregistration.k8s.io/v1 ValidatingWebhookConfiguration": webhooks,
	"admissionregistration.k8s.io/v1 ValidatingAdmissionPolicy": `spec: {validations: [{expression: "true"}], ` +
		`matchConstraints: {resourceRules: [{apiGroups: [a], apiVersions: [v1], operations: [CREATE], resources: [a]}]}}`,
	"admissionregistration.k8s.io/v1 ValidatingAdmissionPolicyBinding": `spec: {policyName: a, validationActions: [Deny]}`,

	"apps/v1 ControllerRevision": `revision: 1, data: {a: b}`,
	"apps/v1 DaemonSet":          `spec: {` + workload + `}`,
	"apps/v1 Deployment":         `spec: {` + workload + `}`,
	"apps/v1 ReplicaSet":         `spec: {` + workload + `}`,
	"apps/v1 StatefulSet":        `spec: {` + workload + `}`,

	"autoscaling/v2 HorizontalPodAutoscaler": `spec: {maxReplicas: 2, scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: a}}`,
	"batch/v1 CronJob":                       `spec: {schedule: "@daily", jobTemplate: {spec: ` + jobSpec + `}}`,
	"batch/v1 Job":                           `spec: ` + jobSpec,
	"coordination.k8s.io/v1 Lease":           `spec: {holderIdentity: a}`,
	"discovery.k8s.io/v1 EndpointSlice":      `addressType: IPv4, endpoints: [{addresses: [10.0.0.1]}]`,
	"node.k8s.io/v1 RuntimeClass":            `handler: a`,
	"policy/v1 PodDisruptionBudget":          `spec: {minAvailable: 1}`,
	"scheduling.k8s.io/v1 PriorityClass":     `value: 1`,

	"flowcontrol.apiserver.k8s.io/v1 FlowSchema":                 `spec: {priorityLevelConfiguration: {name: exempt}}`,
	"flowcontrol.apiserver.k8s.io/v1 PriorityLevelConfiguration": `spec: {type: Limited, limited: {limitResponse: {type: Reject}}}`,

	"networking.k8s.io/v1 Ingress":       `spec: {defaultBackend: {service: {name: a, port: {number: 80}}}}`,
	"networking.k8s.io/v1 IngressClass":  `spec: {controller: example.com/a}`,
	"networking.k8s.io/v1 NetworkPolicy": `spec: {podSelector: {matchLabels: {a: b}}}`,
	"networking.k8s.io/v1 ServiceCIDR":   `spec: {cidrs: [10.99.0.0/24]}`,

	"rbac.authorization.k8s.io/v1 ClusterRole":        rules,
	"rbac.authorization.k8s.io/v1 ClusterRoleBinding": roleRef,
	"rbac.authorization.k8s.io/v1 Role":               rules,
	"rbac.authorization.k8s.io/v1 RoleBinding":        roleRef,

	"resource.k8s.io/v1 DeviceClass":           `spec: {selectors: [{cel: {expression: "true"}}]}`,
	"resource.k8s.io/v1 ResourceClaim":         `spec: {` + requests + `}`,
	"resource.k8s.io/v1 ResourceClaimTemplate": `spec: {spec: {` + requests + `}}`,
	"resource.k8s.io/v1 ResourceSlice":         `spec: {driver: a.example.com, nodeName: a, pool: {name: a, resourceSliceCount: 1}}`,

	"storage.k8s.io/v1 CSIDriver":             `spec: {podInfoOnMount: true}`,
	"storage.k8s.io/v1 CSINode":               `spec: {drivers: [{name: a, nodeID: a}]}`,
	"storage.k8s.io/v1 CSIStorageCapacity":    `storageClassName: a, capacity: 1Gi`,
	"storage.k8s.io/v1 StorageClass":          `provisioner: example.com/a`,
	"storage.k8s.io/v1 VolumeAttachment":      `spec: {attacher: a, nodeName: a, source: {persistentVolumeName: a}}`,
	"storage.k8s.io/v1 VolumeAttributesClass": `driverName: a, parameters: {a: b}`,
}

// Get, DeepCopy and Update is the pattern of sample-controller. It must not erase what the cache lacks, even with a clientset
// that knows nothing of Steadwatch.
func TestUpdateOfAPartialObjectChangesNothing(t *testing.T) {
	t.Parallel()
	// The test creates cluster-scoped objects, so it does not use the shared control plane.
	f := e2e.NewFixture(t, controlplane.ForTest(t, controlplane.Config{}))
	f.UseNamespace("default")
	const serviceAccount = `{apiVersion: v1, kind: ServiceAccount, metadata: {name: default, namespace: default}}`
	f.Must(f.ControlPlane.Apply(t.Context(), []byte(serviceAccount)))
	resources, err := restmapper.GetAPIGroupResources(f.Kube.Discovery())
	f.Must(err)
	mapper := restmapper.NewDiscoveryRESTMapper(resources)

	for name, fields := range builtInKinds {
		t.Run(name, func(t *testing.T) {
			apiVersion, kind, _ := strings.Cut(name, " ")
			o := &unstructured.Unstructured{}
			const manifest = `{apiVersion: %s, kind: %s, metadata: {name: partial, annotations: {a: b}}, %s}`
			if err := yaml.Unmarshal(fmt.Appendf(nil, manifest, apiVersion, kind, fields), o); err != nil {
				t.Fatal(err)
			}
			mapping, err := mapper.RESTMapping(o.GroupVersionKind().GroupKind(), o.GroupVersionKind().Version)
			if err != nil {
				t.Fatal(err)
			}
			if mapping.Scope.Name() == meta.RESTScopeNameNamespace {
				o.SetNamespace(f.Namespace)
			}
			checkPartialObject(t, f, mapping, o)
		})
	}
}

func checkPartialObject(t *testing.T, f *e2e.Fixture, mapping *meta.RESTMapping, o *unstructured.Unstructured) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	ctx := t.Context()
	client := dynamic.NewForConfigOrDie(f.ControlPlane.Config()).Resource(mapping.Resource).Namespace(o.GetNamespace())
	before, err := client.Create(ctx, o, metav1.CreateOptions{})
	must(err)
	if mapping.Resource.Group == "flowcontrol.apiserver.k8s.io" {
		// The API server accepts an update of this status despite the mark, so give the status something to lose.
		const condition = `{"status": {"conditions": [{"type": "Ours", "status": "True"}]}}`
		before, err = client.Patch(ctx, o.GetName(), types.StrategicMergePatchType, []byte(condition), metav1.PatchOptions{}, "status")
		must(err)
	}

	example, err := scheme.Scheme.New(mapping.GroupVersionKind)
	must(err)
	informers, err := informer.NewForNamespaces(f.ControlPlane.Config(), example.(informer.Object), mapping.Resource,
		[]string{o.GetNamespace()}, informer.Options{Fields: []string{"metadata.labels"}, FieldSelector: "metadata.name=" + o.GetName()})
	must(err)
	stopped := informers[0].Start(ctx)
	t.Cleanup(func() { <-stopped })
	f.Must(informer.WaitForCacheSync(ctx, informers...))
	partial := informers[0].Item(cache.MetaObjectToName(o))

	for _, method := range []string{"Update", "UpdateStatus"} {
		update := typedClient(f.Kube, partial).MethodByName(method)
		if !update.IsValid() {
			continue // the kind has no status
		}
		changed := partial.DeepCopyObject().(informer.Object)
		changed.SetFinalizers(append(changed.GetFinalizers(), "example.com/in-use"))
		result := update.Call([]reflect.Value{reflect.ValueOf(ctx), reflect.ValueOf(changed), reflect.ValueOf(metav1.UpdateOptions{})})

		after, err := client.Get(ctx, o.GetName(), metav1.GetOptions{})
		must(err)
		if mapping.Resource.Group == "flowcontrol.apiserver.k8s.io" {
			if method == "UpdateStatus" {
				// The API server writes a condition of its own at any time, so only look for ours.
				f.Check("the status of "+o.GetKind(), e2e.Contains(e2e.ToJSON(after.Object["status"]), "Ours"))
				continue
			}
			withoutStatus(before, after)
		}
		if diff := cmp.Diff(before, after); diff != "" {
			t.Errorf("%s has changed the object (-before +after):\n%s", method, diff)
		}
		err, _ = result[1].Interface().(error)
		if method == "UpdateStatus" && apierrors.IsNotFound(err) {
			continue // only a newer API server has this subresource
		}
		if !strings.Contains(fmt.Sprint(err), "option Fields has left out fields") {
			t.Errorf("%s: got the error %v, want one that names the option Fields", method, err)
		}
	}
}

// withoutStatus removes the status, and the metadata that changes with it.
func withoutStatus(objects ...*unstructured.Unstructured) {
	for _, o := range objects {
		delete(o.Object, "status")
		o.SetResourceVersion("")
		o.SetManagedFields(nil)
	}
}

// typedClient returns the client of the clientset that updates objects like o, such as kube.CoreV1().Secrets(namespace).
func typedClient(kube kubernetes.Interface, o runtime.Object) reflect.Value {
	want := reflect.FuncOf(
		[]reflect.Type{reflect.TypeFor[context.Context](), reflect.TypeOf(o), reflect.TypeFor[metav1.UpdateOptions]()},
		[]reflect.Type{reflect.TypeOf(o), reflect.TypeFor[error]()}, false)
	for _, group := range reflect.ValueOf(kube).Methods() {
		if group.Type().NumIn() > 0 {
			continue // not a method like CoreV1
		}
		for _, resource := range group.Call(nil)[0].Methods() {
			if resource.Type().NumOut() != 1 {
				continue
			}
			if update, found := resource.Type().Out(0).MethodByName("Update"); found && update.Type == want {
				namespace := []reflect.Value{reflect.ValueOf(o.(metav1.Object).GetNamespace())}
				return resource.Call(namespace[:resource.Type().NumIn()])[0]
			}
		}
	}
	panic(fmt.Sprintf("the clientset has no client for %T", o))
}
