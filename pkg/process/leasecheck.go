package process

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	coordinationclient "k8s.io/client-go/kubernetes/typed/coordination/v1"
	"k8s.io/client-go/rest"
	"k8s.io/klog/v2"

	"github.com/steadwatch/steadwatch/pkg/internal/logfilter"
	"github.com/steadwatch/steadwatch/pkg/process/election"
)

const (
	leaseListTimeout       = 30 * time.Second
	leaseListRetryInterval = 2 * time.Second
	// maxNamedNamespaces limits the length of the error of CheckLeaseNamespace.
	maxNamedNamespaces = 10
)

// CheckLeaseNamespace keeps a process outside the cluster from leading beside an installed one. It
// returns an error if another namespace holds a Lease with the name and the manager label of this
// process's Lease. Whether that Lease is held does not matter, because its controller might be
// restarting. Call CheckLeaseNamespace before the election starts.
//
// It sends no request if the process is installed, if o.LeaderElectionNamespace was chosen, or if
// the election is disabled. A process in a pod counts as installed, unless the environment has
// STEADWATCH_LOCAL_RUN=true. "make run" sets that variable, because a workspace can be a pod too.
//
// If the process may not list Leases in all namespaces, CheckLeaseNamespace logs that and returns
// nil. It retries after any other failure, and returns the error of ctx if ctx ends first.
func (o *Options) CheckLeaseNamespace(ctx context.Context, config *rest.Config) error {
	isChosen := o.LeaderElectionNamespace != "" && o.LeaderElectionNamespace != o.defaultLeaseNamespace
	isInPod := os.Getenv("KUBERNETES_SERVICE_HOST") != "" // the kubelet sets it in every container
	isInstalled := isInPod && os.Getenv("STEADWATCH_LOCAL_RUN") != "true"
	if o.DisableLeaderElection || isChosen || isInstalled {
		return nil
	}
	client, err := election.NewLeaseClient(config, metav1.NamespaceAll)
	if err != nil {
		return err
	}
	// A request ignores its context while a credential plugin hangs, so do not wait for it.
	result := make(chan error, 1)
	go func() { result <- o.searchLeases(ctx, client) }()
	select {
	case err := <-result:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// searchLeases lists the Leases of this controller until the API server answers, and checks them.
func (o *Options) searchLeases(ctx context.Context, client coordinationclient.LeaseInterface) error {
	logger := klog.FromContext(ctx)
	own := o.Lease(o.Shard)
	selectors := metav1.ListOptions{FieldSelector: "metadata.name=" + own.Name, LabelSelector: managerLabel + "=" + o.Name}
	var failureLog logfilter.Filter
	for {
		attempt, cancel := context.WithTimeout(ctx, leaseListTimeout)
		list, err := client.List(attempt, selectors)
		cancel()
		switch {
		case ctx.Err() != nil:
			return ctx.Err()
		case err == nil:
			return o.checkLeases(own.Namespace, list.Items)
		case apierrors.IsForbidden(err):
			logger.Info("Not allowed to list Leases in all namespaces, so this process might lead beside an installed controller",
				"lease", own.String(), "fix", "If a controller is installed, set --leader-election-namespace to its namespace.")
			return nil
		case failureLog.Failure(err):
			logger.Error(err, "Cannot look for the Lease of an installed controller, retrying",
				"fix", "To skip the search, set --leader-election-namespace.")
		}
		select {
		case <-ctx.Done():
		case <-time.After(leaseListRetryInterval):
		}
	}
}

// checkLeases returns an error if one of the Leases is outside ownNamespace.
//
// A tenant can forge a Lease, so the error quotes only namespaces, which are DNS labels. It fills
// in the flag only if there is a single Lease, because a forged Lease then hides no real one. A
// Lease in ownNamespace counts too, since it might be the real one.
func (o *Options) checkLeases(ownNamespace string, leases []coordinationv1.Lease) error {
	if !slices.ContainsFunc(leases, func(lease coordinationv1.Lease) bool { return lease.Namespace != ownNamespace }) {
		return nil
	}
	const refusal = "refusing to start, because two controllers could lead at once: "
	lease := leases[0]
	if len(leases) > 1 {
		return fmt.Errorf(refusal+"the Lease %s exists in the namespaces %s. Anyone who may create Leases can forge one. "+
			"Find out where the controller is installed, and pass its --namespaces and --shard with --leader-election-namespace=NAMESPACE",
			lease.Name, joinNamespaces(leases))
	}
	// A process that selects other objects would leave the installation's objects unreconciled
	// whenever it holds the Lease.
	if selection := lease.Annotations[election.SelectionAnnotation]; selection != "" && selection != o.Selection() {
		return fmt.Errorf(refusal+"the Lease %s in the namespace %s belongs to a controller with other values of --namespaces or --shard. "+
			"Use the same values, or delete the Lease if that controller is gone. If the two controllers share no objects, "+
			"choose a separate namespace with --leader-election-namespace=NAMESPACE", lease.Name, lease.Namespace)
	}
	return fmt.Errorf(refusal+"the Lease %s exists in the namespace %[2]s. Delete the Lease if its controller is gone. "+
		"If you trust that namespace, share the Lease with --leader-election-namespace=%[2]s", lease.Name, lease.Namespace)
}

func joinNamespaces(leases []coordinationv1.Lease) string {
	var namespaces []string
	for _, lease := range leases {
		namespaces = append(namespaces, lease.Namespace)
	}
	slices.Sort(namespaces)
	if omitted := len(namespaces) - maxNamedNamespaces; omitted > 0 {
		return fmt.Sprintf("%s and %d more", strings.Join(namespaces[:maxNamedNamespaces], ", "), omitted)
	}
	return strings.Join(namespaces, ", ")
}
