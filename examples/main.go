// Command platform runs five example controllers in one process: for Foos, CronJobs, Backups,
// Tenants and Databases. examples/README.md lists what each of them shows.
package main

import (
	"context"
	"flag"
	"time"

	"golang.org/x/time/rate"
	"k8s.io/client-go/kubernetes"
	clientgoscheme "k8s.io/client-go/kubernetes/scheme"
	"k8s.io/client-go/tools/cache"
	"k8s.io/client-go/tools/record"
	"k8s.io/klog/v2"

	"example.com/platform/billing"
	"example.com/platform/cloud"
	"example.com/platform/generated/clientset/versioned"
	"example.com/platform/generated/clientset/versioned/scheme"
	"github.com/steadwatch/steadwatch/pkg/controller"
	"github.com/steadwatch/steadwatch/pkg/manager"
)

// name is used to name the Leases, as the source of Events, and as the field manager.
const name = "platform"

// clients holds the clients that the controllers use to make changes. Unit tests replace them with
// fakes.
type clients struct {
	kube    kubernetes.Interface
	example versioned.Interface
	events  record.EventRecorder
	billing billing.Accounts
}

func main() {
	// Informers use client-go's scheme to check that each Go type belongs to its resource.
	exitOnError(scheme.AddToScheme(clientgoscheme.Scheme))
	options := manager.NewOptions(name, flag.CommandLine)
	billingURL := flag.String("billing-url", "http://billing", "base URL of the billing system")
	billingSecret := flag.String("billing-secret", "", "name of the Secret in the namespace platform that holds the billing token")
	cloudURL := flag.String("cloud-url", "", "base URL of the cloud. Without it, Databases are not reconciled.")
	cloudWindow := flag.Duration("cloud-window", time.Minute, "at least twice the longest lag of the cloud's reads")
	installation := flag.String("installation", "", "name of this installation in the cloud, which no other cluster may use")
	exitOnError(manager.InitProcess(options, flag.CommandLine))

	m, err := manager.New(options)
	exitOnError(err)
	// Clientsets that are built from m.Config can write only while this process is the leader.
	// Listers see their writes immediately.
	c := clients{
		kube:    kubernetes.NewForConfigOrDie(m.Config),
		example: versioned.NewForConfigOrDie(m.Config),
		events:  m.NewRecorder(scheme.Scheme),
	}
	accounts := billing.Client{URL: *billingURL, Limiter: rate.NewLimiter(callsPerSecond, 1)}
	if *billingSecret != "" {
		accounts.Token = tokenFrom(c.kube.CoreV1().Secrets(name), *billingSecret)
	}
	c.billing = accounts
	ctx := context.Background()
	exitOnError(m.Add(ctx, "foo", controller.Options{}, c.setUpFoo))
	exitOnError(m.Add(ctx, "cronjob", controller.Options{}, c.setUpCronJob))
	exitOnError(m.Add(ctx, "backup", controller.Options{}, c.setUpBackup))
	exitOnError(m.Add(ctx, "tenant", externalOptions(), c.setUpTenant))
	if *cloudURL != "" {
		databases := &databaseController{clients: c, cloud: cloud.Client{URL: *cloudURL}, installation: *installation, window: *cloudWindow}
		exitOnError(m.Add(ctx, "database", externalOptions(), databases.setUp))
	}
	exitOnError(m.Run(ctx)) // returns nil after SIGTERM
}

// callsPerSecond is the rate at which the billing system accepts calls.
const callsPerSecond = 10

// externalOptions returns the options for a controller that calls an external system. It has enough
// workers to keep up the rate of calls while every call hangs until its timeout. It retries more
// slowly than the default, to reduce the load on the system during an outage.
func externalOptions() controller.Options {
	return controller.Options{
		Workers:     int(callsPerSecond * billing.Timeout.Seconds()),
		RateLimiter: controller.NewCappedRateLimiter[cache.ObjectName](time.Second, time.Minute),
	}
}

func exitOnError(err error) {
	if err != nil {
		klog.Exit(err)
	}
}
