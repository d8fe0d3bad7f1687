package child_test

import (
	"context"
	"fmt"
	"log"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	corev1ac "k8s.io/client-go/applyconfigurations/core/v1"
	"k8s.io/client-go/kubernetes/fake"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/record"

	"github.com/steadwatch/steadwatch/pkg/controller"
	"github.com/steadwatch/steadwatch/pkg/controller/reconcile/child"
	"github.com/steadwatch/steadwatch/pkg/informer/shared"
)

// This example shows a controller that maintains a ConfigMap for each Service.
func Example() {
	kube, factory := fake.NewClientset(), shared.NewFactory(&rest.Config{}, shared.FactoryOptions{})

	// In the controller's constructor:
	scope := factory.NewScope(context.Background())
	services := shared.Namespaced[*corev1.Service](scope, corev1.SchemeGroupVersion.WithResource("services"), shared.Options{})
	queue := controller.NewQueue("addresses", controller.Options{})
	defer queue.ShutDown()
	owners := child.NewOwner(services, "Service", queue, &record.FakeRecorder{}, "addresses")
	configMaps := child.NewSet(owners, corev1.SchemeGroupVersion.WithResource("configmaps"), kube.CoreV1().ConfigMaps, child.Options{})

	// In Reconcile:
	owner := &corev1.Service{ObjectMeta: metav1.ObjectMeta{Namespace: "prod", Name: "db", UID: "1"}}
	desired := corev1ac.ConfigMap("db-address", owner.Namespace).WithData(map[string]string{"host": "db.prod"})
	applied, err := configMaps.Apply(context.Background(), owner, desired)
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(applied.Name, "is controlled by", metav1.GetControllerOf(applied).Name)
	// Output: db-address is controlled by db
}

func ExampleConvert() {
	env := []corev1.EnvVar{{Name: "LOG_LEVEL", Value: "debug"}} // from the owner's spec

	container := corev1ac.Container().WithName("main")
	if err := child.Convert(env, &container.Env); err != nil {
		log.Fatal(err)
	}
	container.WithEnv(corev1ac.EnvVar().WithName("PORT").WithValue("8080"))

	for _, variable := range container.Env {
		fmt.Println(*variable.Name, *variable.Value)
	}
	// Output:
	// LOG_LEVEL debug
	// PORT 8080
}
