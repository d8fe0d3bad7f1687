package main

import (
	"fmt"
	"log"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/util/workqueue"
	gatewayclient "sigs.k8s.io/gateway-api/pkg/client/clientset/versioned/typed/apis/v1"

	"github.com/steadwatch/steadwatch/pkg/apis/networking/v1alpha1"
)

const gatewayManifests = `
{apiVersion: gateway.networking.k8s.io/v1, kind: GatewayClass, metadata: {name: shared}, spec: {controllerName: example.com/gateway}}
---
{apiVersion: gateway.networking.k8s.io/v1, kind: Gateway, metadata: {name: shared, namespace: default},
 spec: {gatewayClassName: shared, listeners: [{name: http, port: 80, protocol: HTTP, allowedRoutes: {namespaces: {from: All}}}]}}`

// measureRoutes measures a controller that finds new ApplicationRoutes on one Gateway, and then a
// controller that finds them reconciled. Each round has a namespace of its own.
func (o *operator) measureRoutes(size int, record recorder) {
	check(o.Apply(ctx, []byte("---"+gatewayManifests)))
	for round := range *rounds {
		namespace := fmt.Sprintf("routes-%d-%d", size, round)
		o.seedRoutes(namespace, size)
		for _, row := range []string{"routes, creation", "routes, restart"} {
			cost, _ := o.startController(size, "--namespaces="+namespace, "--default-gateway=default/shared")
			record(row, cost)
		}
		created := must(gatewayclient.NewForConfigOrDie(o.Config()).HTTPRoutes(namespace).List(ctx, metav1.ListOptions{}))
		if len(created.Items) != size {
			log.Panicf("got %d HTTPRoutes, want %d", len(created.Items), size)
		}
	}
}

// seedRoutes creates routes with one to four hostnames and one to three backends. There are half as
// many Services as routes, so the routes share them.
func (c *cluster) seedRoutes(namespace string, routes int) {
	c.createNamespace(namespace)
	services := routes / 2
	workqueue.ParallelizeUntil(ctx, 8, services, func(n int) { c.createService(namespace, fmt.Sprint("service-", n)) })
	workqueue.ParallelizeUntil(ctx, 8, routes, func(n int) {
		random := randomFor(n)
		route := &v1alpha1.ApplicationRoute{ObjectMeta: metav1.ObjectMeta{Name: fmt.Sprint("route-", n)}}
		for range 1 + random.IntN(4) {
			route.Spec.Hostnames = append(route.Spec.Hostnames, fmt.Sprintf("%x.example.com", random.Uint64()))
		}
		for _, service := range random.Perm(services)[:1+random.IntN(3)] {
			route.Spec.Backends = append(route.Spec.Backends, v1alpha1.Backend{Service: fmt.Sprint("service-", service), Port: 80})
		}
		must(c.client.NetworkingV1alpha1().ApplicationRoutes(namespace).Create(ctx, route, metav1.CreateOptions{}))
	})
}
