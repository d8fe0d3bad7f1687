// Command issuer creates a Secret for each ServiceAccount that has the label example.com/token. It
// uses only client-go. It contains a deliberate bug, and docs/tutorials/first-sweep.md shows how to
// find and fix it.
package main

import (
	"context"
	"crypto/rand"
	"log"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/informers"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"
	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/util/workqueue"
)

func main() {
	config, err := clientcmd.BuildConfigFromKubeconfigGetter("", clientcmd.NewDefaultClientConfigLoadingRules().Load)
	if err != nil {
		log.Fatal(err)
	}
	if err := run(context.Background(), config); err != nil {
		log.Fatal(err)
	}
}

func run(ctx context.Context, config *rest.Config) error {
	kube := kubernetes.NewForConfigOrDie(config)
	labeled := informers.WithTweakListOptions(func(o *metav1.ListOptions) { o.LabelSelector = "example.com/token" })
	factory := informers.NewSharedInformerFactoryWithOptions(kube, time.Hour, labeled)
	accounts := factory.Core().V1().ServiceAccounts()

	queue := workqueue.NewTypedRateLimitingQueue(workqueue.DefaultTypedControllerRateLimiter[cache.ObjectName]())
	context.AfterFunc(ctx, queue.ShutDown)
	enqueue := func(o any) { queue.Add(cache.MetaObjectToName(o.(metav1.Object))) }
	handler := cache.ResourceEventHandlerFuncs{AddFunc: enqueue, UpdateFunc: func(_, o any) { enqueue(o) }}
	if _, err := accounts.Informer().AddEventHandler(handler); err != nil {
		return err
	}
	factory.Start(ctx.Done())

	for {
		key, shutDown := queue.Get()
		if shutDown {
			return nil
		}
		account, err := accounts.Lister().ServiceAccounts(key.Namespace).Get(key.Name)
		if err == nil {
			err = reconcile(ctx, kube, account.DeepCopy())
		}
		if err == nil || apierrors.IsNotFound(err) {
			queue.Forget(key)
		} else {
			log.Printf("reconcile %s: %v", key, err)
			queue.AddRateLimited(key)
		}
		queue.Done(key)
	}
}

func reconcile(ctx context.Context, kube kubernetes.Interface, account *corev1.ServiceAccount) error {
	if len(account.Secrets) > 0 {
		return nil
	}
	secret := &corev1.Secret{StringData: map[string]string{"token": rand.Text()}}
	secret.OwnerReferences = []metav1.OwnerReference{{APIVersion: "v1", Kind: "ServiceAccount", Name: account.Name, UID: account.UID}}
	secret.GenerateName = account.Name + "-"
	secret, err := kube.CoreV1().Secrets(account.Namespace).Create(ctx, secret, metav1.CreateOptions{})
	if err != nil {
		return err
	}
	account.Secrets = []corev1.ObjectReference{{Name: secret.Name}}
	_, err = kube.CoreV1().ServiceAccounts(account.Namespace).Update(ctx, account, metav1.UpdateOptions{})
	return err
}
