package external_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/tools/cache"
	"k8s.io/client-go/tools/record"

	"github.com/steadwatch/steadwatch/pkg/controller"
	"github.com/steadwatch/steadwatch/pkg/controller/reconcile/external"
	"github.com/steadwatch/steadwatch/pkg/controller/reconcile/status"
)

// These tests cover single calls. examples/database_test.go plays whole histories.

const window = time.Minute

type disk struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata"`

	Status struct {
		Conditions []metav1.Condition `json:"conditions"`
		Record     external.Record    `json:"record"`
	} `json:"status"`
}

func (d *disk) DeepCopyObject() runtime.Object {
	c := *d
	c.ObjectMeta, c.Status.Conditions = *d.ObjectMeta.DeepCopy(), slices.Clone(d.Status.Conditions)
	return &c
}

// newDisk returns an old object with its finalizer, and with a Record of the given resource.
func newDisk(recordedID string) *disk {
	d := &disk{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "data", UID: "uid", Finalizers: []string{"example.com/disk"}}}
	d.Status.Record = external.Record{UID: d.UID, ID: recordedID}
	return d
}

// diskClient keeps the latest status. Its only patch is the removal of the finalizer.
type diskClient struct {
	stored      *disk
	delay       time.Duration
	err         error
	isFinalized bool
}

func (c *diskClient) UpdateStatus(_ context.Context, d *disk, _ metav1.UpdateOptions) (*disk, error) {
	time.Sleep(c.delay)
	c.stored = d
	return d, c.err
}

func (c *diskClient) Patch(context.Context, string, types.PatchType, []byte, metav1.PatchOptions, ...string) (*disk, error) {
	c.isFinalized = true
	return &disk{}, nil
}

func newConfig(client *diskClient, resources ...external.Resource) external.Config[*disk] {
	return external.Config[*disk]{
		Installation: "prod", Resource: disks, Finalizer: "example.com/disk", Window: window, Events: &record.FakeRecorder{},
		Client: func(string) status.Client[*disk] { return client },
		Status: func(d *disk) (*external.Record, *[]metav1.Condition) { return &d.Status.Record, &d.Status.Conditions },
		Search: func(context.Context, external.Tags) ([]external.Resource, error) { return resources, nil },
	}
}

func newTracker(t *testing.T, client *diskClient, resources ...external.Resource) *external.Tracker[*disk] {
	tracker, err := external.NewTracker(newConfig(client, resources...))
	if err != nil {
		t.Fatal(err)
	}
	return tracker
}

func TestInvalidConfigIsRefused(t *testing.T) {
	for name, change := range map[string]func(*external.Config[*disk]){
		"no installation":     func(c *external.Config[*disk]) { c.Installation = "" },
		"a long installation": func(c *external.Config[*disk]) { c.Installation = strings.Repeat("x", 31) },
		"no label":            func(c *external.Config[*disk]) { c.Installation = "Prod/EU" },
		"no window":           func(c *external.Config[*disk]) { c.Window = 0 },
		"no search":           func(c *external.Config[*disk]) { c.Search = nil },
	} {
		config := newConfig(&diskClient{})
		change(&config)
		if _, err := external.NewTracker(config); err == nil {
			t.Errorf("%s: got no error, want one", name)
		}
	}
}

func TestWhichResourcesBelongToAnObject(t *testing.T) {
	identity := external.Identity("prod", disks, cache.NewObjectName("shop", "data"))
	resource := func(id, identity string, uid types.UID) external.Resource {
		return external.Resource{ID: id, Tags: external.Tags{Identity: identity, UID: uid}}
	}
	own, uidOnly, earlier := resource("a", identity, "uid"), resource("b", "", "uid"), resource("a", identity, "other")
	type list = []external.Resource
	for name, test := range map[string]struct {
		resources   list
		recordedID  string
		want        external.Found
		wantReason  string
		wantDeleted string
	}{
		"none":                 {},
		"its own":              {resources: list{own}, recordedID: "a", want: external.Found{ID: "a"}, wantDeleted: "a"},
		"found by both tags":   {resources: list{own, own}, recordedID: "a", want: external.Found{ID: "a"}, wantDeleted: "a"},
		"the answer was lost":  {resources: list{own}, want: external.Found{ID: "a"}, wantDeleted: "a"},
		"only the UID":         {resources: list{uidOnly}, want: external.Found{ID: "b", NeedsTags: true}, wantDeleted: "b"},
		"an earlier object's":  {resources: list{earlier}, want: external.Found{ID: "a", NeedsTags: true}},
		"an inexact search":    {resources: list{resource("c", identity+"x", "other"), resource("d", "", "")}},
		"two":                  {resources: list{own, uidOnly}, recordedID: "a", wantReason: "DuplicateResources", wantDeleted: "ab"},
		"lost":                 {recordedID: "a", wantReason: "ResourceLost"},
		"taken over":           {resources: list{earlier}, recordedID: "a", wantReason: "TakenOver"},
		"another installation": {resources: list{resource("a", "staging-1", "uid")}, wantReason: "OtherInstallation"},
	} {
		client := &diskClient{}
		tracker := newTracker(t, client, test.resources...)
		_, got, err := tracker.Find(t.Context(), newDisk(test.recordedID))
		if reason := status.Combine(status.State{}, err).Reason(); got != test.want || reason != test.wantReason {
			t.Errorf("%s: got %+v and the error %v, want %+v and the reason %q", name, got, err, test.want, test.wantReason)
		}

		deleted := ""
		_, err = tracker.Finalize(t.Context(), newDisk(test.recordedID), func(_ context.Context, id string) error {
			deleted += id
			return nil
		})
		wantFinalized := test.wantReason != "OtherInstallation"
		if deleted != test.wantDeleted || client.isFinalized != wantFinalized || (err == nil) != wantFinalized {
			t.Errorf("%s: deleted %q with the error %v, want %q, and finalized: %t", name, deleted, err, test.wantDeleted, wantFinalized)
		}
	}
}

func TestWriteIsRecordedBeforeItIsSent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client, start := &diskClient{delay: 10 * time.Second}, time.Now()
		tracker := newTracker(t, client)
		d, err := tracker.Write(t.Context(), newDisk(""), func(ctx context.Context, _ external.Tags) (string, error) {
			if client.stored == nil || !client.stored.Status.Record.LastWrite.Time.Equal(start) {
				t.Errorf("got the stored object %+v during the call, want the time of the write", client.stored)
			}
			<-ctx.Done()
			return "", ctx.Err()
		})
		const remaining = window/2 + time.Second
		if time.Since(start) != window/2 || controller.RetryDelay(err) != remaining {
			t.Errorf("got %v after %s, with the delay %s, want a timeout after half of the window",
				err, time.Since(start), controller.RetryDelay(err))
		}
		if _, found, err := tracker.Find(t.Context(), d); found.Wait != remaining || err != nil {
			t.Errorf("got %+v and %v, want to wait for %s", found, err, remaining)
		}
	})
}

func TestUnsafeWriteIsNotSent(t *testing.T) {
	for name, change := range map[string]func(*disk, *diskClient){
		"stale":        func(_ *disk, c *diskClient) { c.err = apierrors.NewConflict(disks, "data", errors.New("modified")) },
		"new":          func(d *disk, _ *diskClient) { d.CreationTimestamp = metav1.Now() },
		"just written": func(d *disk, _ *diskClient) { d.Status.Record.LastWrite = metav1.Now() },
		"deleted":      func(d *disk, _ *diskClient) { d.DeletionTimestamp = new(metav1.Now()) },
		"no finalizer": func(d *disk, _ *diskClient) { d.Finalizers = nil },
	} {
		synctest.Test(t, func(t *testing.T) {
			d, client, isSent := newDisk(""), &diskClient{}, false
			change(d, client)
			_, err := newTracker(t, client).Write(t.Context(), d, func(context.Context, external.Tags) (string, error) {
				isSent = true
				return "a", nil
			})
			if isSent || err == nil {
				t.Errorf("%s: got the error %v, and sent: %t, want only an error", name, err, isSent)
			}
		})
	}
}

func TestObjectThatNeverReachedTheSystemGetsNoFinalizer(t *testing.T) {
	d, client := newDisk(""), &diskClient{}
	d.Finalizers, d.Status.Record = nil, external.Record{}
	config := newConfig(client)
	config.Search = func(context.Context, external.Tags) ([]external.Resource, error) {
		return nil, status.CheckFailed(errDown, time.Hour)
	}
	tracker, err := external.NewTracker(config)
	if err != nil {
		t.Fatal(err)
	}
	available := status.Ready("Available", "")
	for _, children := range []status.State{status.Progressing("RollingOut", ""), available, available} {
		_, _, err := tracker.Find(t.Context(), d)
		if client.isFinalized {
			t.Fatalf("got a patch of the finalizers with the conditions %v, want none", d.Status.Conditions)
		}
		status.Set(&d.Status.Conditions, d.Generation, status.Combine(children, err))
	}
}

func TestObjectThatChangesDuringEveryCallGetsItsID(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var resources []external.Resource
		d, client, calls := newDisk(""), &diskClient{}, 0
		config := newConfig(client)
		config.Search = func(context.Context, external.Tags) ([]external.Resource, error) { return resources, nil }
		tracker, err := external.NewTracker(config)
		if err != nil {
			t.Fatal(err)
		}
		for range 5 {
			var found external.Found
			client.err = nil // each reconcile starts with the latest version
			if d, found, err = tracker.Find(t.Context(), d); err != nil || found.Wait > 0 {
				t.Fatalf("got %+v and %v, want neither a Wait nor an error", found, err)
			}
			if found.ID == "" || found.NeedsTags {
				d, _ = tracker.Write(t.Context(), d, func(_ context.Context, tags external.Tags) (string, error) {
					calls++
					resources = []external.Resource{{ID: "a", Tags: tags}}
					client.err = apierrors.NewConflict(disks, "data", errors.New("modified"))
					return "a", nil
				})
			}
			time.Sleep(window + time.Second)
		}
		if d.Status.Record.ID != "a" || calls != 1 {
			t.Errorf("got the ID %q after %d calls, want a after one call", d.Status.Record.ID, calls)
		}
	})
}
