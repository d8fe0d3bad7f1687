package child_test

import (
	"errors"
	"fmt"
	"net/http"
	"path"
	"sync/atomic"
	"testing"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	corev1ac "k8s.io/client-go/applyconfigurations/core/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/cache"
	"k8s.io/client-go/tools/record"

	"github.com/steadwatch/steadwatch/pkg/controller"
	"github.com/steadwatch/steadwatch/pkg/controller/reconcile/child"
	"github.com/steadwatch/steadwatch/pkg/informer"
	"github.com/steadwatch/steadwatch/pkg/informer/shared"
	"github.com/steadwatch/steadwatch/pkg/internal/roundtrip"
	"github.com/steadwatch/steadwatch/pkg/testing/poll"
)

func TestMetadataOfASecretDoesNotDependOnItsValues(t *testing.T) {
	t.Parallel()
	for name, options := range caches {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newFixture(t, secrets)
			apply := func(set *child.Set[*corev1.Secret], password string) *corev1.Secret {
				t.Helper()
				_, err := set.Apply(t.Context(), f.owner,
					corev1ac.Secret("x", f.owner.Namespace).WithStringData(map[string]string{"password": password}))
				mustSucceed(t, err)
				live, err := f.kube.CoreV1().Secrets(f.owner.Namespace).Get(t.Context(), "x", metav1.GetOptions{})
				mustSucceed(t, err)
				if got := string(live.Data["password"]); got != password {
					t.Fatalf("got the password %q, want %q", got, password)
				}
				return live
			}
			set := f.startOperator(fieldManager, options)
			first := apply(set, "one")

			// The last value is applied by a process that has not seen the earlier values.
			secrets := []*corev1.Secret{apply(set, "two"), apply(set, ""), apply(f.startOperator(fieldManager, options), "one")}
			for _, later := range secrets {
				if diff := cmp.Diff(first.Annotations, later.Annotations); diff != "" {
					t.Errorf("annotations (-first value +later value):\n%s", diff)
				}
			}
		})
	}
}

func TestUnchangedSecretCostsNoRequest(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		moreData         string
		dropsData        bool
		wantAfterRestart []string
	}{
		"with its data in the cache": {},
		"without":                    {dropsData: true, wantAfterRestart: []string{"GET 200"}},
		// A Transform may have blanked the cached value.
		"with an empty value": {moreData: `, empty: ""`, wantAfterRestart: []string{"GET 200"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			manifest := `{apiVersion: v1, kind: Secret, data: {wrapped: "b25l\nIHR3bw=="` + test.moreData + `}}`
			f := newFixture(t, secrets)
			transform := func(o informer.Object) {
				if test.dropsData {
					delete(o.(object).Object, "data")
				}
			}
			f.cached = shared.Namespaced[object](newInformer().Scope(), secrets, shared.Options{Transform: transform})
			f.restart()
			applied := f.mustApply(manifest)
			transform(applied)
			mustSucceed(t, f.cached.GetIndexer().Add(applied))
			f.mustApply(manifest)
			f.expectRequests()

			f.restart()
			f.mustApply(manifest)
			f.expectRequests(test.wantAfterRestart...)
			f.mustApply(manifest)
			f.expectRequests()
		})
	}
}

// secretOperator is a process that applies one Secret, and counts its requests other than lists and watches.
type secretOperator struct {
	*fixture
	set      *child.Set[*corev1.Secret]
	recorder *record.FakeRecorder
	requests atomic.Int32
}

func (f *fixture) startSecretOperator(options shared.Options) *secretOperator {
	o, config := &secretOperator{fixture: f, recorder: record.NewFakeRecorder(100)}, plane.ForTest(f.t).Config()
	config.Wrap(func(next http.RoundTripper) http.RoundTripper {
		return roundtrip.Func(func(r *http.Request) (*http.Response, error) {
			if name := path.Base(r.URL.Path); name == "x" || name == f.owner.Name || r.URL.Query().Has("fieldSelector") {
				o.requests.Add(1)
			}
			return next.RoundTrip(r)
		})
	})
	factory := shared.NewFactory(config, shared.FactoryOptions{Namespaces: []string{f.owner.Namespace}})
	owners := shared.Namespaced[*corev1.ServiceAccount](factory.NewScope(f.t.Context()), accountResource, shared.Options{})
	queue := controller.NewQueue("", controller.Options{})
	f.t.Cleanup(queue.ShutDown)
	o.set = child.NewSet(child.NewOwner(owners, ownerKind.Kind, queue, o.recorder, fieldManager), secrets,
		kubernetes.NewForConfigOrDie(factory.ClientConfig()).CoreV1().Secrets, child.Options{Informer: options})
	startInformers(f.t, factory)
	return o
}

// applyPassword returns the number of requests that Apply has sent, and the stored password.
func (o *secretOperator) applyPassword(password string) (requests int32, stored string) {
	o.t.Helper()
	o.requests.Store(0)
	_, err := o.set.Apply(o.t.Context(), o.owner, corev1ac.Secret("x", "").WithStringData(map[string]string{"password": password}))
	mustSucceed(o.t, err)
	live, err := o.kube.CoreV1().Secrets(o.owner.Namespace).Get(o.t.Context(), "x", metav1.GetOptions{})
	mustSucceed(o.t, err)
	return o.requests.Load(), string(live.Data["password"])
}

// editAndWait edits the Secret as another writer, and waits until the operator's cache has the edit.
func (o *secretOperator) editAndWait(operation string) {
	o.t.Helper()
	edited := o.edit(operation)
	poll.Eventually(o.t, "the edit to reach the cache", func() error {
		cached, err := o.set.Informer().Get(cache.MetaObjectToName(edited))
		if err == nil && cached.ResourceVersion != edited.GetResourceVersion() {
			return fmt.Errorf("got the version %s, want %s", cached.ResourceVersion, edited.GetResourceVersion())
		}
		return err
	})
}

var secretCaches = map[string]shared.Options{
	"whole":          {},
	"without values": {Fields: []string{"type"}},
	"with blank values": {Transform: func(o informer.Object) {
		for key := range o.(*corev1.Secret).Data {
			o.(*corev1.Secret).Data[key] = []byte{}
		}
	}},
}

func TestNewValueOfASecretIsOneRequestAndNoRevert(t *testing.T) {
	t.Parallel()
	for name, options := range secretCaches {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newFixture(t, secrets)
			f.startSecretOperator(options).applyPassword("first")
			o := f.startSecretOperator(options)
			o.applyPassword("first")

			for _, password := range []string{"a", "b", "", "a", "b", "c", "d"} {
				if requests, stored := o.applyPassword(password); requests != 1 || stored != password {
					t.Errorf("got %d requests and the password %q, want 1 and %q", requests, stored, password)
				}
			}
			if _, stored := f.startSecretOperator(options).applyPassword(""); stored != "" {
				t.Errorf("got the password %q after a restart, want an empty one", stored)
			}
		})
	}
}

func TestSecretThatAWebhookFillsIsWrittenOnlyForAChange(t *testing.T) {
	t.Parallel()
	f := newFixture(t, secrets)
	installMutatingWebhook(f, `{"password": %q}`)
	poll.Eventually(t, "the API server to call the webhook", func() error {
		created, err := f.kube.CoreV1().Secrets(f.owner.Namespace).Create(t.Context(),
			&corev1.Secret{ObjectMeta: metav1.ObjectMeta{Name: "x"}}, metav1.CreateOptions{DryRun: []string{metav1.DryRunAll}})
		if err == nil && len(created.Data) == 0 {
			return errors.New("got no data, want a password")
		}
		return err
	})
	for name, options := range secretCaches {
		o := f.startSecretOperator(options)
		o.applyPassword("placeholder")

		for n := range 6 {
			o.editAndWait(setField("/metadata/annotations/seen", fmt.Sprintf("'%s %d'", name, n)))
			if requests, _ := o.applyPassword("placeholder"); requests != 0 {
				t.Errorf("%s: got %d requests after another writer's annotation, want none", name, requests)
			}
		}
		if len(o.recorder.Events) > 0 {
			t.Errorf("%s: got the Event %q, want none", name, <-o.recorder.Events)
		}
		if requests, _ := o.applyPassword("another"); requests != 1 {
			t.Errorf("%s: got %d requests for a new value, want 1", name, requests)
		}
		o.editAndWait(setField("/data/password", "dGhlaXJz"))
		o.applyPassword("another")
		expectEvent(t, o.recorder, "Reverted", "intruder")
	}
}

// An apply of stringData changes a value, but leaves that value's field with its earlier manager.
func TestFightWithAnApplierOfStringDataBacksOff(t *testing.T) {
	t.Parallel()
	const manifest = `{apiVersion: v1, kind: Secret, stringData: {password: ours}}`
	f := newFixture(t, secrets)
	_, err := f.apply(manifest)

	for n := 0; n < 10 && err == nil; n++ {
		f.patch(types.ApplyPatchType, `{apiVersion: v1, kind: Secret, metadata: {name: x}, stringData: {password: theirs}}`)
		_, err = f.apply(manifest)
	}

	if !child.IsContested(err) {
		t.Fatalf("got the error %v after 10 edits, want a contested field", err)
	}
	// A new value does not wait for the backoff.
	applied := f.mustApply(`{apiVersion: v1, kind: Secret, data: {password: bmV3}}`)
	if got, _, _ := unstructured.NestedString(applied.Object, "data", "password"); got != "bmV3" {
		t.Errorf("got the password %q, want the new one", got)
	}
}
