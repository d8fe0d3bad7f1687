package e2e

import (
	"bytes"
	"crypto/rand"
	"fmt"
	"strings"
	"testing"

	authorizationv1 "k8s.io/api/authorization/v1"
	corev1 "k8s.io/api/core/v1"
	flowcontrolv1 "k8s.io/api/flowcontrol/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/rest"

	"github.com/steadwatch/steadwatch/pkg/testing/controlplane"
	"github.com/steadwatch/steadwatch/pkg/testing/poll"
)

// WaitForFlowSchema waits until the API server applies the FlowSchema of the manifests, and returns its UID.
func (f *Fixture) WaitForFlowSchema() (uid string) {
	f.Helper()
	schema, err := f.Kube.FlowcontrolV1().FlowSchemas().Get(f.Context(), "steadwatch-leases", metav1.GetOptions{})
	f.Must(err)
	config := f.InstalledCredentials("steadwatch")
	client, err := rest.HTTPClientFor(config)
	f.Must(err)
	poll.Eventually(f, "the FlowSchema of a request for the Lease", func() error {
		response, err := client.Get(config.Host + "/apis/coordination.k8s.io/v1/namespaces/steadwatch-system/leases/steadwatch")
		f.Must(err)
		defer response.Body.Close()
		return Equal(response.Header.Get(flowcontrolv1.ResponseHeaderMatchedFlowSchemaUID), string(schema.UID))
	})
	return string(schema.UID)
}

// NewNamespacedInstall starts a new control plane, installs manifests/namespaced, and returns a
// fixture for the namespace team-a. It starts no controller.
func NewNamespacedInstall(t *testing.T) *Fixture {
	t.Helper()
	control := controlplane.ForTest(t, ControlPlaneConfig())
	InstallCRDs(t, control)
	f := NewFixture(t, control)
	f.UseNamespace("team-a")
	f.Install("manifests/namespaced", "")
	return f
}

// WaitForAuthorizer waits until the API server's authorizer, which reads from informers, has seen
// all RBAC changes so far. It creates one more object of each RBAC kind, and waits until these
// objects take effect.
func (f *Fixture) WaitForAuthorizer() {
	f.Helper()
	user := "barrier-" + strings.ToLower(rand.Text())
	for _, role := range []string{"Role", "ClusterRole"} {
		f.Must(f.ControlPlane.Apply(f.Context(), fmt.Appendf(nil, `
apiVersion: rbac.authorization.k8s.io/v1
kind: %[1]s
metadata: {name: %[2]s}
rules: [{apiGroups: [""], resources: [barriers], verbs: [%[1]s]}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: %[1]sBinding
metadata: {name: %[2]s}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: %[1]s, name: %[2]s}
subjects: [{kind: User, name: %[2]s}]`, role, user)))
		review := &authorizationv1.SubjectAccessReview{Spec: authorizationv1.SubjectAccessReviewSpec{
			User: user,
			ResourceAttributes: &authorizationv1.ResourceAttributes{
				Namespace: "default",
				Resource:  "barriers",
				Verb:      role,
			},
		}}
		poll.Eventually(f, "a new "+role+" to allow a request", func() error {
			response, err := f.Kube.AuthorizationV1().SubjectAccessReviews().Create(f.Context(), review, metav1.CreateOptions{})
			f.Must(err)
			return Equal(response.Status.Allowed, true)
		})
	}
}

// Install applies the kustomization in the directory resource. If component is not empty, that
// kustomize component is included.
func (f *Fixture) Install(resource, component string) {
	f.Helper()
	for _, name := range []string{"team-a", "team-b", f.Namespace} {
		namespace := &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: name}}
		_, err := f.Kube.CoreV1().Namespaces().Create(f.Context(), namespace, metav1.CreateOptions{})
		if !apierrors.IsAlreadyExists(err) {
			f.Must(err)
		}
	}
	f.Must(f.ControlPlane.Apply(f.Context(), Kustomize(f.T, fmt.Sprintf("{resources: [%s], components: [%s]}", resource, component))))
}

// RunInstalled runs the binary as the named Deployment would, and appends extraFlags to the
// arguments of the Deployment.
func (f *Fixture) RunInstalled(name string, extraFlags ...string) *Process {
	f.Helper()
	f.WaitForAuthorizer()
	flags := []string{"--namespaces=", "--leader-election-namespace=steadwatch-system", "--watch-canary-interval=1s"}
	flags = append(flags, f.InstalledPod(name).Containers[0].Args...)
	return f.RunBinary(f.KubeconfigOf(f.InstalledCredentials(name)), append(flags, extraFlags...)...)
}

// InstalledPod returns the pod spec of the installed Deployment with the given name.
func (f *Fixture) InstalledPod(name string) corev1.PodSpec {
	f.Helper()
	deployment, err := f.Kube.AppsV1().Deployments("steadwatch-system").Get(f.Context(), name, metav1.GetOptions{})
	f.Must(err)
	return deployment.Spec.Template.Spec
}

// InstalledCredentials returns a client config for the service account of the installed Deployment
// with the given name.
func (f *Fixture) InstalledCredentials(name string) *rest.Config {
	f.Helper()
	config, err := f.ControlPlane.ServiceAccountConfig(f.Context(), "steadwatch-system", f.InstalledPod(name).ServiceAccountName)
	f.Must(err)
	return config
}

// Relocation is the part of a kustomization that moves, renames and labels an installation, as GitOps repositories do.
const Relocation = `
namespace: elsewhere
namePrefix: acme-
labels: [{pairs: {team: platform}, includeSelectors: true}]`

// ExpectServerSideApplyChangesNothing applies manifests with kubectl, and then on the server side as another field manager.
// The second apply conflicts if the API server has filled in a default inside an atomic field.
func (f *Fixture) ExpectServerSideApplyChangesNothing(manifests []byte) {
	f.Helper()
	const serverSide = " --server-side --field-manager=gitops"
	for _, args := range []string{"apply", "diff" + serverSide, "apply" + serverSide} {
		kubectl := f.AsAdmin("sh", "-c", "kubectl "+args+" -f -")
		kubectl.Stdin = bytes.NewReader(manifests)
		Output(f, kubectl)
	}
}
