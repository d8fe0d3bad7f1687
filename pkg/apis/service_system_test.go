package apis_test

import (
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"

	platform "github.com/steadwatch/steadwatch/pkg/apis/platform/v1alpha1"
)

var seed = flag.Uint64("seed", 1, "the seed of the tests with random input")

// serviceValues holds valid and invalid JSON values for each field of spec.service. It leaves out
// what depends on the cluster, such as an IPv6 primary family or a port outside of the node port
// range, and on the version of Kubernetes, such as a CIDR with leading zeros.
var serviceValues = map[string][]string{
	"clusterIP":                     {`""`, `"None"`, `"10.96.200.1"`, `"none"`, `"10.96.200"`, `"10.96.200.0/24"`},
	"ipFamilies":                    {`[]`, `["IPv4"]`, `["IPv4","IPv4"]`, `["ipv4"]`, `["IPv4","IPv6","IPv4"]`},
	"ipFamilyPolicy":                {`"SingleStack"`, `"PreferDualStack"`, `""`, `"DualStack"`},
	"externalTrafficPolicy":         {`""`, `"Cluster"`, `"Local"`, `"local"`},
	"internalTrafficPolicy":         {`"Cluster"`, `"Local"`, `""`, `"local"`},
	"trafficDistribution":           {`"PreferClose"`, `""`, `"Close"`},
	"sessionAffinity":               {`""`, `"None"`, `"ClientIP"`, `"Cookie"`},
	"sessionAffinityConfig":         {`{}`, `{"clientIP":{}}`, affinityFor(0), affinityFor(1), affinityFor(86400), affinityFor(86401)},
	"publishNotReadyAddresses":      {`true`, `false`},
	"loadBalancerSourceRanges":      {`[]`, `["192.0.2.0/24","2001:db8::/32"]`, `[" 192.0.2.0/24 "]`, `["192.0.2.1"]`, `[""]`},
	"loadBalancerClass":             {`"internal"`, `"example.com/internal"`, `""`, `"a b"`},
	"loadBalancerIP":                {`""`, `"192.0.2.1"`, `"anything"`},
	"allocateLoadBalancerNodePorts": {`true`, `false`},
	"healthCheckNodePort":           {`0`, `30001`, `-1`, `65536`},
}

func affinityFor(seconds int) string {
	return fmt.Sprintf(`{"clientIP":{"timeoutSeconds":%d}}`, seconds)
}

func TestWebAppAcceptsTheSameSettingsAsAService(t *testing.T) {
	control := withCRDs(t)
	config := control.Config()
	config.QPS = -1
	client, namespace := kubernetes.NewForConfigOrDie(config).CoreV1().RESTClient(), control.Namespace(t)
	create := func(path, resource, body string) error {
		err := client.Post().AbsPath(path).Namespace(namespace).Resource(resource).
			Param("dryRun", metav1.DryRunAll).Param("fieldValidation", metav1.FieldValidationStrict).
			SetHeader("Content-Type", "application/json").Body([]byte(body)).Do(t.Context()).Error()
		if err != nil && !apierrors.IsInvalid(err) {
			t.Fatalf("got %v for %s, want success or Invalid", err, body)
		}
		return err
	}
	compare := func(members ...string) {
		settings := strings.Join(members, ",")
		serviceErr := create("/api/v1", "services",
			`{"metadata":{"name":"web"},"spec":{"selector":{"a":"b"},"ports":[{"port":80}],`+settings+`}}`)
		appErr := create("/apis/platform.tejo.dev/v1alpha1", "webapps",
			`{"apiVersion":"platform.tejo.dev/v1alpha1","kind":"WebApp","metadata":{"name":"web"},"spec":{"image":"x","service":{`+settings+`}}}`)
		if (appErr == nil) != (serviceErr == nil) {
			t.Errorf("%s: got %v for the WebApp, want the same verdict as for the Service: %v", settings, appErr, serviceErr)
		}
	}

	// Each value is combined with each setting that a rule of another field depends on.
	fields := slices.Sorted(maps.Keys(serviceValues))
	for _, base := range []string{
		`"sessionAffinity":"ClientIP"`, `"type":"ClusterIP"`, `"type":"NodePort","externalTrafficPolicy":"Local"`,
		`"type":"LoadBalancer"`, `"type":"LoadBalancer","externalTrafficPolicy":"Local"`,
	} {
		for _, field := range fields {
			for _, value := range serviceValues[field] {
				if !strings.Contains(base, `"`+field+`"`) {
					compare(base, `"`+field+`":`+value)
				}
			}
		}
	}
	compare(`"ipFamilies":["IPv4","IPv6"]`)
	compare(`"ipFamilies":["IPv4","IPv6"],"ipFamilyPolicy":"SingleStack"`)
	compare(`"ipFamilies":["IPv4"],"clusterIP":"2001:db8::1"`)
	compare(`"ipFamilies":["IPv6"],"clusterIP":"10.96.200.1"`)
	compare(`"ipFamilies":["IPv4"],"clusterIP":"10.96.200.1"`)

	t.Logf("seed %d", *seed)
	random := rand.New(rand.NewPCG(*seed, 0))
	for range 100 {
		members := []string{`"type":"` + []string{"ClusterIP", "NodePort", "LoadBalancer"}[random.IntN(3)] + `"`}
		for _, i := range random.Perm(len(fields))[:3] {
			values := serviceValues[fields[i]]
			members = append(members, `"`+fields[i]+`":`+values[random.IntN(len(values))])
		}
		compare(members...)
	}
}

// The test's cluster has only IPv4, so no Service can confirm these cases.
func TestWebAppAcceptsSettingsForOtherClusters(t *testing.T) {
	runSchemaCases[platform.WebApp](t, platform.SchemeGroupVersion.WithKind("WebApp"), `"image":"x"`, map[string]schemaCase{
		"dual stack": {
			reason: "a cluster can have both families",
			spec:   `"service":{"clusterIP":"2001:db8::1","ipFamilies":["IPv6","IPv4"],"ipFamilyPolicy":"RequireDualStack"}`,
		},
		"same node": {reason: "Kubernetes 1.34 accepts it", spec: `"service":{"trafficDistribution":"PreferSameNode"}`},
	})
}
