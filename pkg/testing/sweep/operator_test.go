package sweep_test

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/steadwatch/steadwatch/pkg/testing/sweep"
)

const databaseFinalizer = "example.com/database"

// operator manages a database for each ConfigMap with the label "database". It records the ID in
// an annotation, which stands for a status.
type operator struct {
	api
	// key is what identifies a database in the creating call: "name", "token", "tag" or nothing.
	key string
	// bug is a key of externalBugs, or empty.
	bug string
	// habit is something correct that can look like a leak: "shared network", "lasting network",
	// "final snapshot", "retention", or empty.
	habit string
	// isDirect makes the operator call the fake, in a scenario without External.Listen.
	isDirect bool
}

// scenario returns a scenario that creates the named objects in one step, and then deletes them.
func (o operator) scenario(names ...string) sweep.Scenario {
	external := &sweep.External{Listen: proxyAddress, URL: "http://" + fakeAddress, State: "/state"}
	if o.isDirect {
		external.Listen = ""
	}
	var started sync.Map
	return sweep.Scenario{
		Controller: newToy(func(c *toy) reconcileFunc {
			_, c.hasRestarted = started.LoadOrStore(c.namespace, true)
			return func(*corev1.ConfigMap) error { return o.reconcileAll(c) }
		}),
		Actor:    serve(func() http.Handler { return &cloud{api: o.api} }),
		External: external,
		Steps: []sweep.Step{
			{Apply: spec("") + "\n---\n" + databases("small", names), Want: databases("small", names)},
			{Delete: databases("small", names), Gone: databases("small", names)},
		},
	}
}

func databases(size string, names []string) string {
	var objects []string
	for _, name := range names {
		const format = "{apiVersion: v1, kind: ConfigMap, metadata: {name: %s, labels: {database: ''}}, data: {size: %s}}"
		objects = append(objects, fmt.Sprintf(format, name, size))
	}
	return strings.Join(objects, "\n---\n")
}

// reconcileAll reconciles the cached objects in random order. It reads each from the API server, so
// that a stale cache causes no findings of its own.
func (o operator) reconcileAll(c *toy) (err error) {
	for _, cached := range c.informers.Core().V1().ConfigMaps().Informer().GetStore().List() {
		if m := cached.(*corev1.ConfigMap); metav1.HasLabel(m.ObjectMeta, "database") {
			m, getErr := c.configMaps.Get(c.ctx, m.Name, metav1.GetOptions{})
			if getErr == nil {
				getErr = o.reconcile(c, m)
			}
			err = errors.Join(err, unless(apierrors.IsNotFound, getErr))
		}
	}
	return err
}

func (o operator) send(c *toy, action string, in database) (database, error) {
	if o.isDirect {
		return o.call(c.ctx, fakeAddress, action, in)
	}
	return o.call(c.ctx, proxyAddress, action, in)
}

func (o operator) desired(m *corev1.ConfigMap) database {
	d := database{Size: m.Data["size"]}
	switch o.key {
	case "name":
		d.Name = m.Namespace + "-" + m.Name
	case "token":
		d.Token = string(m.UID)
	case "tag":
		d.Tag = string(m.UID)
	}
	return d
}

// findOrCreate returns the database of an object that has no recorded ID.
func (o operator) findOrCreate(c *toy, m *corev1.ConfigMap) (database, error) {
	if strings.HasSuffix(o.habit, "network") {
		if _, err := o.send(c, http.MethodPost, database{Name: "network"}); err != nil {
			return database{}, err
		}
	}
	want := o.desired(m)
	if o.key == "name" || o.key == "tag" {
		if found, err := o.send(c, http.MethodGet, want); !errors.Is(err, errNotFound) {
			return found, err
		}
	}
	if o.bug != "tag in a second call" {
		return o.send(c, http.MethodPost, want)
	}
	created, err := o.send(c, http.MethodPost, database{Size: want.Size})
	if err != nil {
		return created, err
	}
	want.ID = created.ID
	return o.send(c, http.MethodPut, want)
}

func (o operator) reconcile(c *toy, m *corev1.ConfigMap) error {
	if m.DeletionTimestamp != nil {
		return o.finalize(c, m)
	}
	if len(m.Finalizers) == 0 && o.bug != "no finalizer" {
		m.Finalizers = []string{databaseFinalizer}
		if o.bug != "creation before the finalizer" {
			return c.update(m)
		}
	}
	want := o.desired(m)
	if want.ID = m.Annotations["id"]; want.ID == "" {
		d, err := o.findOrCreate(c, m)
		if err != nil {
			return err
		}
		return c.annotate(m, "id", d.ID)
	}
	d, err := o.send(c, http.MethodGet, database{ID: want.ID})
	isNotFound := errors.Is(err, errNotFound)
	if (o.bug == "creation after any read error" && err != nil) || (o.bug == "creation after an early 404" && isNotFound) {
		if d, err = o.send(c, http.MethodPost, o.desired(m)); err == nil {
			return c.annotate(m, "id", d.ID)
		}
	}
	if err == nil && d.Size != want.Size {
		_, err = o.send(c, http.MethodPut, want)
	}
	return err
}

func (o operator) finalize(c *toy, m *corev1.ConfigMap) error {
	isOrphaned := slices.Contains(m.Finalizers, metav1.FinalizerOrphanDependents)
	m.Finalizers = nil
	if isOrphaned || o.habit == "retention" || (o.bug == "cleanup only after a crash" && !c.hasRestarted) {
		return c.update(m)
	}
	id := m.Annotations["id"]
	if id == "" && o.key != "" && o.bug != "deletion trusts an empty status" {
		// Only a repeated creation finds the database of a token.
		action := cmp.Or(map[string]string{"token": http.MethodPost}[o.key], http.MethodGet)
		found, err := o.send(c, action, o.desired(m))
		if err != nil && !errors.Is(err, errNotFound) {
			return err
		}
		id = found.ID
	}
	if o.bug == "finalizer removed first" {
		if err := c.update(m); err != nil {
			return err
		}
	}
	if id != "" {
		if err := o.delete(c, m, id); err != nil && o.bug != "swallowed error of a deletion" {
			return err
		}
	}
	if o.habit == "shared network" {
		if err := o.releaseNetwork(c); err != nil {
			return err
		}
	}
	return c.update(m)
}

func (o operator) delete(c *toy, m *corev1.ConfigMap, id string) error {
	if o.habit == "final snapshot" {
		if _, err := o.send(c, http.MethodPost, database{Name: "snapshot-of-" + m.Name}); err != nil {
			return err
		}
	}
	if o.bug == "deletion by the wrong key" {
		id = m.Name
	}
	_, err := o.send(c, http.MethodDelete, database{ID: id})
	if errors.Is(err, errNotFound) && o.bug != "404 of a deletion is an error" {
		return nil
	}
	return err
}

// releaseNetwork deletes the network if all objects are being deleted.
func (o operator) releaseNetwork(c *toy) error {
	users, err := c.configMaps.List(c.ctx, metav1.ListOptions{LabelSelector: "database"})
	if err != nil || slices.ContainsFunc(users.Items, func(m corev1.ConfigMap) bool { return m.DeletionTimestamp == nil }) {
		return err
	}
	network, err := o.send(c, http.MethodGet, database{Name: "network"})
	if err == nil {
		_, err = o.send(c, http.MethodDelete, network)
	}
	return unless(func(err error) bool { return errors.Is(err, errNotFound) }, err)
}

// externalBugs maps each seeded bug to the operator's key, a run that finds the bug, and the finding
// about external.databases.
var externalBugs = map[string]struct{ key, run, want string }{
	"finalizer removed first":         {"name", "step2-failed-delete-external-databases-shop", "shop: has leaked ("},
	"swallowed error of a deletion":   {"name", "step2-failed-delete-external-databases-shop", "shop: has leaked ("},
	"repeated creation":               {"", "step1-lost-after-create-external-databases", "*: has leaked or is duplicated: "},
	"tag in a second call":            {"tag", "step1-crash-after-create-external-databases", "*: has leaked ("},
	"creation before the finalizer":   {"name", "step1-down-after-create-external-databases-shop", "shop: has leaked ("},
	"deletion trusts an empty status": {"token", "step1-down-after-create-external-databases-shop", "shop: has leaked ("},
	"creation after any read error":   {"tag", "step1-failed-external-.*", "shop: is duplicated: 2 exist, expected 1 ("},
	"creation after an early 404":     {"tag", "step1-stale-after-create-external-databases-shop", "shop: is duplicated: "},
}
