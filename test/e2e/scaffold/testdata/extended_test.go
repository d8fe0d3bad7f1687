package main

import (
	"bytes"
	"fmt"
	"testing"

	"k8s.io/client-go/kubernetes"

	"github.com/steadwatch/steadwatch/pkg/testing/poll"

	websitecontroller "github.com/acme/shop/pkg/controller/website"
)

// TestTutorial copies this test into the project, after it has made the changes of the tutorial.
// It writes the added version v1, whereas the controller watches v1alpha1.
func TestExtendedWebsite(t *testing.T) {
	const website = "/apis/shop.acme.io/v1/namespaces/default/websites/a"
	cluster, process := start(t)
	client := kubernetes.NewForConfigOrDie(cluster.Config()).RESTClient()
	waitFor := func(path, want string) {
		t.Helper()
		poll.Eventually(t, path, func() error {
			if got, err := client.Get().AbsPath(path).DoRaw(t.Context()); !bytes.Contains(got, []byte(want)) {
				return fmt.Errorf("got %s and error %v, want %s", got, err, want)
			}
			return nil
		})
	}

	must(t, cluster.Apply(t.Context(),
		[]byte("{apiVersion: shop.acme.io/v1, kind: Website, metadata: {name: a}, "+
			"spec: {image: a, replicas: 2, object: {a: [1]}, any: [b]}}")))
	process.WaitForReady(websitecontroller.Resource)
	waitFor("/apis/apps/v1/namespaces/default/deployments/a", `"availableReplicas":2`)
	waitFor("/api/v1/namespaces/default/services/a", `"port":80`)
	waitFor(website, `"finalizers":["shop.acme.io/cleanup"]`)
	waitFor(website, `"object":{"a":[1]}`)
	waitFor(website, `"any":["b"]`)

	t.Log("A pod with a volume claim runs, because the guide has added static volumes.")
	must(t, cluster.Apply(t.Context(), []byte(`
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: data}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
---
apiVersion: v1
kind: Pod
metadata: {name: database}
spec: {containers: [{name: a, image: a}], volumes: [{name: data, persistentVolumeClaim: {claimName: data}}]}`)))
	waitFor("/api/v1/namespaces/default/pods/database", `"ready":true`)

	t.Log("An undecodable Website says so, and can be deleted.")
	const key = "/registry/shop.acme.io/websites/default/a"
	stored, err := cluster.EtcdGet(t.Context(), key)
	must(t, err)
	_, err = cluster.EtcdPut(t.Context(), key, bytes.Replace(stored, []byte(`"replicas":2`), []byte(`"replicas":"two"`), 1))
	must(t, err)
	waitFor(website, `"reason":"Undecodable"`)
	waitFor("/api/v1/namespaces/default/events", `"reason":"Undecodable"`)
	must(t, client.Delete().AbsPath(website).Do(t.Context()).Error())
	waitFor(website, `"code":404`)
}
