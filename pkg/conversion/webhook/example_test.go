package webhook_test

import (
	"context"
	"log"
	"net/http"

	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/rest"

	"github.com/steadwatch/steadwatch/pkg/conversion/webhook"
)

// This example is the main function of a webhook's pods. Their Service leads from port 443 to port
// 10250, and their readiness probe uses port 8081.
func Example() {
	config, err := rest.InClusterConfig()
	if err != nil {
		log.Fatal(err)
	}
	hook, err := webhook.New(config, types.NamespacedName{Namespace: "shop-system", Name: "shop-conversion"}, "websites.shop.acme.io")
	if err != nil {
		log.Fatal(err)
	}
	go hook.Run(context.Background())

	readiness := func(w http.ResponseWriter, _ *http.Request) {
		if err := hook.CheckReadiness(); err != nil {
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
		}
	}
	go func() { log.Fatal(http.ListenAndServe(":8081", http.HandlerFunc(readiness))) }()
	log.Fatal(hook.NewServer(":10250").ListenAndServeTLS("", ""))
}
