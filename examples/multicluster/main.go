// Command multicluster copies ConfigMaps to other clusters, which can be added and removed while it
// runs. It needs no CRD. It is configured by objects in the namespace "fleet":
//
//   - A Secret with the label example.com/cluster adds a cluster. The cluster is named after the
//     Secret, and its kubeconfig is in the key "kubeconfig".
//   - A ConfigMap with the label example.com/distribute is copied to every cluster. The copy is
//     created in the namespace that the cluster's kubeconfig selects.
//
// In addition to the permissions of any manager, the command needs to list and watch Secrets and
// ConfigMaps in "fleet". In the target namespace of each other cluster, it needs to list, watch,
// create, update and delete ConfigMaps.
//
// Removing a cluster does not delete the copies in that cluster. Deleting the namespace "fleet"
// can delete them, because it deletes the ConfigMaps while the clusters might still be added.
package main

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"maps"
	"net/url"
	"sync"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"
	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/klog/v2"

	"github.com/steadwatch/steadwatch/pkg/controller"
	"github.com/steadwatch/steadwatch/pkg/informer/shared"
	"github.com/steadwatch/steadwatch/pkg/manager"
)

const (
	// fleetNamespace is the only namespace that is read, because anyone who can create a Secret in
	// it receives all the ConfigMaps.
	fleetNamespace = "fleet"
	clusterLabel   = "example.com/cluster"
	sourceLabel    = "example.com/distribute"
	copyLabel      = "example.com/copy" // marks the copies that this command manages
)

func main() {
	options := manager.NewOptions("multicluster", flag.CommandLine)
	if err := manager.InitProcess(options, flag.CommandLine); err != nil {
		klog.Exit(err)
	}
	m, err := manager.New(options)
	if err != nil {
		klog.Exit(err)
	}
	if err := run(context.Background(), m); err != nil {
		klog.Exit(err)
	}
}

func run(ctx context.Context, m *manager.Manager) error {
	f := &fleet{manager: m}
	if err := m.Add(ctx, "clusters", controller.Options{}, f.setUp); err != nil {
		return err
	}
	return m.Run(ctx)
}

// fleet is the controller that reconciles the kubeconfig Secrets. It adds a cluster to the manager
// for each Secret, and removes the cluster when the Secret is deleted. It sends no requests to
// those clusters itself.
type fleet struct {
	manager *manager.Manager
	secrets *shared.Informer[*corev1.Secret]
	members sync.Map // maps a Secret's name to its member; shared by all workers
}

// member records a cluster that was added to the manager.
type member struct {
	kubeconfig []byte
	stop       context.CancelFunc // stops the cluster's informers and its controller
}

func (f *fleet) setUp(scope *shared.Scope, queue *controller.Queue) (manager.Controller, error) {
	options := shared.Options{Namespace: fleetNamespace, LabelSelector: clusterLabel}
	f.secrets = shared.Namespaced[*corev1.Secret](scope, corev1.SchemeGroupVersion.WithResource("secrets"), options)
	f.secrets.AddEventHandler(queue.EnqueueSelf())
	return manager.Controller{Primary: f.secrets, Reconcile: f.reconcile}, nil
}

func (f *fleet) reconcile(_ context.Context, key cache.ObjectName) (controller.Result, error) {
	secret, err := f.secrets.Get(key)
	if apierrors.IsNotFound(err) { // deleted, or no longer labeled
		f.remove(key.Name)
		return controller.Result{}, nil
	}
	if err != nil {
		return controller.Result{}, err
	}
	kubeconfig := secret.Data["kubeconfig"]
	if current, found := f.members.Load(key.Name); found && bytes.Equal(current.(member).kubeconfig, kubeconfig) {
		return controller.Result{}, nil
	}

	f.remove(key.Name)
	// Use the scope's context, because the context of a reconcile is canceled when it returns.
	ctx, stop := context.WithCancel(f.secrets.Scope().Context())
	if err := f.add(ctx, key.Name, kubeconfig); err != nil {
		stop()
		// Do not retry, because only a new kubeconfig can fix this error.
		return controller.Result{}, controller.TerminalError(err)
	}
	f.members.Store(key.Name, member{kubeconfig: kubeconfig, stop: stop})
	return controller.Result{}, nil
}

// remove stops the informers and the controller of the named cluster. It does nothing if the
// cluster is unknown.
func (f *fleet) remove(name string) {
	if value, found := f.members.LoadAndDelete(name); found {
		value.(member).stop()
	}
}

// add adds a cluster to the manager, along with a controller that copies ConfigMaps to it. Both are
// removed when ctx is canceled.
func (f *fleet) add(ctx context.Context, name string, kubeconfig []byte) error {
	config, namespace, err := loadKubeconfig(kubeconfig)
	if err != nil {
		return err
	}
	cluster, err := f.manager.AddCluster(ctx, name, config, namespace)
	if err != nil {
		return err
	}
	kube, err := kubernetes.NewForConfig(cluster.ClientConfig())
	if err != nil {
		return errors.New("kubeconfig: a certificate or key is invalid, or conflicts with insecure-skip-tls-verify")
	}
	c := &copier{cluster: cluster, kube: kube, namespace: namespace}
	return f.manager.Add(ctx, "copy-to-"+name, controller.Options{}, c.setUp)
}

// loadKubeconfig parses an untrusted kubeconfig, and returns its client config and its namespace.
//
// It rejects settings that run a command or read a local file. The author of the Secret could use
// them to run code in this pod or to steal its service account token. It does not return
// client-go's errors, because they can contain data from the Secret.
func loadKubeconfig(data []byte) (_ *rest.Config, namespace string, _ error) {
	kubeconfig, err := clientcmd.Load(data) // reads no file, unlike ClientConfig below
	if err != nil {
		return nil, "", errors.New("the kubeconfig cannot be parsed: check it with kubectl config view")
	}
	for _, user := range kubeconfig.AuthInfos {
		if user.Exec != nil || user.AuthProvider != nil {
			return nil, "", errors.New("kubeconfig: exec and auth-provider are not allowed: use a token or a client certificate")
		}
		if user.TokenFile != "" || user.ClientCertificate != "" || user.ClientKey != "" {
			return nil, "", errors.New("kubeconfig: tokenFile, client-certificate and client-key are not allowed: embed the data")
		}
	}
	for _, cluster := range kubeconfig.Clusters {
		if cluster.CertificateAuthority != "" {
			return nil, "", errors.New("kubeconfig: certificate-authority is not allowed: use certificate-authority-data")
		}
		// The server URL appears in logs, so it must not contain credentials.
		if server, err := url.Parse(cluster.Server); err != nil || server.Scheme != "https" || server.Host == "" || server.User != nil {
			return nil, "", errors.New("kubeconfig: server must be an https URL without credentials")
		}
	}
	loader := clientcmd.NewDefaultClientConfig(*kubeconfig, &clientcmd.ConfigOverrides{})
	config, configErr := loader.ClientConfig()
	namespace, _, namespaceErr := loader.Namespace()
	if configErr != nil || namespaceErr != nil {
		return nil, "", errors.New("the kubeconfig is missing, or its current-context is invalid: check it with kubectl")
	}
	return config, namespace, nil
}

// copier is the controller that copies ConfigMaps to one cluster. Its queue holds the keys of the
// source ConfigMaps.
type copier struct {
	cluster         *shared.Factory
	kube            kubernetes.Interface
	namespace       string // the namespace of the copies
	sources, copies *shared.Informer[*corev1.ConfigMap]
}

func (c *copier) setUp(scope *shared.Scope, queue *controller.Queue) (manager.Controller, error) {
	resource := corev1.SchemeGroupVersion.WithResource("configmaps")
	options := shared.Options{Namespace: fleetNamespace, LabelSelector: sourceLabel}
	c.sources = shared.Namespaced[*corev1.ConfigMap](scope, resource, options)
	c.copies = shared.Namespaced[*corev1.ConfigMap](scope.In(c.cluster), resource, shared.Options{LabelSelector: copyLabel})
	c.sources.AddEventHandler(queue.EnqueueSelf())
	c.copies.AddEventHandler(queue.EnqueueMapped(func(o metav1.Object) []cache.ObjectName {
		return []cache.ObjectName{{Namespace: fleetNamespace, Name: o.GetName()}}
	}))
	return manager.Controller{Primary: c.sources, Reconcile: c.reconcile}, nil
}

func (c *copier) reconcile(ctx context.Context, key cache.ObjectName) (controller.Result, error) {
	source, err := c.sources.Get(key)
	hasSource := err == nil
	if err != nil && !apierrors.IsNotFound(err) {
		return controller.Result{}, err
	}
	current, err := c.copies.Get(cache.NewObjectName(c.namespace, key.Name))
	hasCopy := err == nil
	if err != nil && !apierrors.IsNotFound(err) {
		return controller.Result{}, err
	}

	// Each write fails if the object on the server differs from the cached object. As a result, no
	// write can change a ConfigMap that this command does not manage.
	client := c.kube.CoreV1().ConfigMaps(c.namespace)
	switch {
	case !hasSource && !hasCopy:
		return controller.Result{}, nil
	case hasCopy && current.DeletionTimestamp != nil:
		// The source is enqueued again when the deletion of the copy completes.
		return controller.Result{Reason: "waiting for the deletion of the copy"}, nil
	case !hasSource:
		unchanged := &metav1.Preconditions{UID: &current.UID, ResourceVersion: &current.ResourceVersion}
		err = client.Delete(ctx, key.Name, metav1.DeleteOptions{Preconditions: unchanged})
	case !hasCopy:
		desired := &corev1.ConfigMap{
			ObjectMeta: metav1.ObjectMeta{Name: key.Name, Labels: map[string]string{copyLabel: "true"}},
			Data:       source.Data,
			BinaryData: source.BinaryData,
		}
		_, err = client.Create(ctx, desired, metav1.CreateOptions{})
	case !maps.Equal(current.Data, source.Data) || !maps.EqualFunc(current.BinaryData, source.BinaryData, bytes.Equal):
		current = current.DeepCopy() // the original belongs to the cache
		current.Data = source.Data
		current.BinaryData = source.BinaryData
		_, err = client.Update(ctx, current, metav1.UpdateOptions{})
	}
	return controller.Result{}, err
}
