package main

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"errors"
	"flag"
	"fmt"
	"log"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"
	"k8s.io/client-go/tools/clientcmd"
	"sigs.k8s.io/yaml"
)

// runOperator creates a Secret for the ConfigMap named "a". Like many real operators, it starts only
// if its environment provides what it needs: "webhook", "config-file", "installation", "in-cluster",
// "external", "valkey" or "nothing". It returns only with an error.
func runOperator(needs string) error {
	flags := flag.NewFlagSet("operator", flag.ExitOnError)
	webhookPort, configFile := flags.String("webhook-port", "", ""), flags.String("config", "", "")
	api, valkey := flags.String("api", "", ""), flags.String("valkey", "", "")
	_ = flags.Parse(os.Args[1:]) // It exits after an error.

	config, err := clientcmd.BuildConfigFromFlags("", os.Getenv("KUBECONFIG"))
	if needs == "in-cluster" {
		config, err = rest.InClusterConfig()
	}
	if err != nil {
		return err
	}
	ctx, core := context.Background(), kubernetes.NewForConfigOrDie(config).CoreV1()
	switch needs {
	case "webhook":
		certs := filepath.Join(os.TempDir(), "k8s-webhook-server", "serving-certs")
		_, err = tls.LoadX509KeyPair(filepath.Join(certs, "tls.crt"), filepath.Join(certs, "tls.key"))
		err = errors.Join(err, listen("127.0.0.1:"+*webhookPort))
	case "config-file":
		var settings struct{ Metrics struct{ BindAddress string } }
		content, readErr := os.ReadFile(*configFile)
		err = errors.Join(readErr, yaml.Unmarshal(content, &settings), listen(settings.Metrics.BindAddress))
	case "installation":
		_, err = core.ConfigMaps(os.Getenv("OPERATOR_NAMESPACE")).Get(ctx, "settings", metav1.GetOptions{})
	}
	if err != nil {
		return err
	}

	_, informer := cache.NewInformerWithOptions(cache.InformerOptions{
		ListerWatcher: cache.NewListWatchFromClient(core.RESTClient(), "configmaps", "", fields.OneTermEqualSelector("metadata.name", "a")),
		ObjectType:    &corev1.ConfigMap{},
		Handler: cache.ResourceEventHandlerFuncs{AddFunc: func(o any) {
			if needs == "external" {
				createDatabase(*api)
			}
			secret := &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Name: "a"}}
			if needs == "valkey" {
				secret.StringData = map[string]string{"password": rand.Text()}
				log.Print("set the password: ", setPassword(*valkey, secret.StringData["password"]))
			}
			_, err := core.Secrets(o.(*corev1.ConfigMap).Namespace).Create(ctx, secret, metav1.CreateOptions{})
			log.Print("create the Secret: ", err)
		}},
	})
	informer.RunWithContext(ctx)
	return errors.New("the informer has stopped")
}

// listen occupies an address until the process ends.
func listen(address string) error {
	listener, err := net.Listen("tcp", address)
	if err == nil {
		go func() { _, _ = listener.Accept() }()
	}
	return err
}

// createDatabase calls the fake of runFake until a call succeeds.
func createDatabase(api string) {
	for {
		response, err := http.Post(api+"/databases/a", "", nil)
		if err == nil && response.Body.Close() == nil && response.StatusCode == http.StatusOK {
			return
		}
	}
}

// setPassword creates or updates the user "a" in Valkey.
func setPassword(address, password string) error {
	conn, err := net.Dial("tcp", address)
	if err != nil {
		return err
	}
	defer conn.Close()
	fmt.Fprintf(conn, "ACL SETUSER a on resetpass >%s\r\n", password) // a failure shows in Read
	_, err = conn.Read(make([]byte, 100))
	return err
}

// runFake serves an external system in which each POST creates a database.
func runFake() error {
	var mu sync.Mutex
	var databases []string
	server := &http.Server{Addr: strings.TrimPrefix(os.Args[1], "--listen="), ReadHeaderTimeout: time.Minute}
	server.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		mu.Lock()
		defer mu.Unlock()
		if r.Method == http.MethodPost {
			databases = append(databases, fmt.Sprintf(`{"id": "db-%d", "name": %q}`, len(databases)+1, filepath.Base(r.URL.Path)))
		}
		fmt.Fprintf(w, `{"databases": [%s]}`, strings.Join(databases, ","))
	})
	return server.ListenAndServe()
}
