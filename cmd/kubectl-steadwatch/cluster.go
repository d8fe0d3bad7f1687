package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"
)

// shardLabel is informer.ShardLabel. Importing it would link all of client-go.
const shardLabel = "steadwatch.tejo.dev/shard"

// object has the fields that the plugin reads from any object, from a Lease and from a list.
type object struct {
	APIVersion, Kind string
	Metadata         struct {
		Namespace, Name string
		Labels          map[string]string
	}
	Spec   struct{ HolderIdentity string }
	Status struct {
		Conditions []struct{ Type, Status, Message string }
	}
	Items []object
}

func (o object) String() string { return path.Join(o.Metadata.Namespace, o.Metadata.Name) }

// holder returns the name of the pod that holds a Lease, or "".
func (o object) holder() string {
	pod, _, _ := strings.Cut(o.Spec.HolderIdentity, "_")
	return pod
}

// cluster runs kubectl.
type cluster struct {
	flags      []string          // for every invocation
	discovery  map[string][]byte // responses, by URI
	forwarded  map[string]string // local addresses, by Lease
	forwarding sync.WaitGroup    // the port-forward processes
}

// get runs "kubectl get". An empty namespace is that of the current context.
func (c *cluster) get(ctx context.Context, namespace string, allNamespaces bool, args ...string) ([]object, error) {
	get := []string{"get", "--output=json", "--namespace=" + namespace, fmt.Sprint("--all-namespaces=", allNamespaces)}
	out, err := exec.CommandContext(ctx, "kubectl", slices.Concat(get, c.flags, args)...).Output()
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		return nil, fmt.Errorf("kubectl get: %s", strings.TrimSpace(string(exit.Stderr)))
	}
	var o object
	_ = json.Unmarshal(out, &o) // skips fields of an unexpected type: a malformed object needs explaining most
	if err != nil || o.Kind == "List" {
		return o.Items, err
	}
	return []object{o}, nil
}

// resourceOf looks up the API group and the plural name of an object's kind.
func (c *cluster) resourceOf(ctx context.Context, o object) (group, resource string, err error) {
	group, _, hasGroup := strings.Cut(o.APIVersion, "/")
	uri := "/apis/" + o.APIVersion
	if !hasGroup {
		group, uri = "", "/api/v1"
	}
	if c.discovery[uri] == nil {
		c.discovery[uri], err = exec.CommandContext(ctx, "kubectl", append(c.flags, "get", "--raw="+uri)...).Output()
	}
	var discovery struct{ Resources []struct{ Name, Kind string } }
	err = cmp.Or(err, json.Unmarshal(c.discovery[uri], &discovery))
	for _, r := range discovery.Resources {
		if r.Kind == o.Kind && !strings.Contains(r.Name, "/") {
			return group, r.Name, nil
		}
	}
	return "", "", errors.Join(fmt.Errorf("cannot discover %s at %s", o.Kind, uri), err)
}

// leases returns the managers' leader election Leases that match NAMESPACE[/NAME] and whose holder runs: at least one, or
// an error.
func (c *cluster) leases(ctx context.Context, filter string) ([]object, error) {
	namespace, name, _ := strings.Cut(filter, "/")
	leases, err := c.get(ctx, namespace, filter == "", "leases.coordination.k8s.io", "-l=steadwatch.tejo.dev/manager")
	switch {
	case err != nil && filter == "":
		return c.leases(ctx, "steadwatch-system") // for users without cluster-wide access
	case err != nil && strings.Contains(err.Error(), "Forbidden"):
		return nil, fmt.Errorf("you need the permissions to list leases, get pods and create pods/portforward in the controller's "+
			"namespace, %s. Without them, use kubectl describe, which shows the object's status and Events: %w", namespace, err)
	case err != nil:
		return nil, err
	}
	leases = slices.DeleteFunc(leases, func(lease object) bool {
		return name != "" && name != lease.Metadata.Name || !c.hasHolder(ctx, lease)
	})
	if len(leases) == 0 {
		return nil, errors.New("no leader found: check that the controller is running, and --lease")
	}
	return leases, nil
}

// hasHolder is false if a Lease was released, or if its holder's pod is gone, as after a shard was removed. It does not look at
// the expiry, because this machine's clock may be wrong.
func (c *cluster) hasHolder(ctx context.Context, lease object) bool {
	if lease.holder() == "" {
		return false
	}
	_, err := c.get(ctx, lease.Metadata.Namespace, false, "pod/"+lease.holder())
	return err == nil || !strings.Contains(err.Error(), "(NotFound)") // forward reports any other error
}

// forward returns a local address for the debug port of a Lease's holder, valid until ctx is canceled. It never picks
// one of several candidates: any user who can create a Lease in some namespace can claim to be a leader.
func (c *cluster) forward(ctx context.Context, candidates ...object) (address string, err error) {
	if len(candidates) > 1 {
		return "", fmt.Errorf("found several leaders: select one of %s with --lease", candidates)
	}
	lease := candidates[0]
	if address, found := c.forwarded[lease.String()]; found {
		return address, nil
	}
	pod := lease.holder()
	port := lease.Metadata.Labels["steadwatch.tejo.dev/debug-port"]
	args := []string{"port-forward", "pod/" + pod, "-n", lease.Metadata.Namespace, ":" + port}
	kubectl := exec.CommandContext(ctx, "kubectl", append(args, c.flags...)...)
	kubectl.Stderr = os.Stderr
	stdout, _ := kubectl.StdoutPipe() // if it runs out of file descriptors, so does Start
	if err := kubectl.Start(); err != nil {
		return "", err
	}
	_, err = fmt.Fscanf(stdout, "Forwarding from %s", &address)
	c.forwarding.Go(func() {
		_, _ = io.Copy(io.Discard, stdout) // kubectl logs every connection
		_ = kubectl.Wait()
	})
	if err != nil {
		return "", fmt.Errorf("cannot forward to the debug port %q of pod %q, which holds Lease %s", port, pod, lease)
	}
	c.forwarded[lease.String()] = address
	return address, nil
}

// controlCharacters matches all but newline. A manager escapes them, but a tenant's pod can pose as a leader.
var controlCharacters = regexp.MustCompile(`[^\P{Cc}\n]`)

// query returns the response of a leader's debug endpoint, safe for a terminal. The request carries no credentials.
func (c *cluster) query(ctx context.Context, endpoint string, query url.Values, candidates ...object) (string, error) {
	address, err := c.forward(ctx, candidates...)
	if err != nil {
		return "", err
	}
	client := http.Client{Timeout: time.Minute}
	response, err := client.Get("http://" + address + "/debug/" + endpoint + "?format=" + *format + "&" + query.Encode())
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(http.MaxBytesReader(nil, response.Body, 16<<20))
	if err != nil {
		return "", err
	}
	if response.StatusCode != http.StatusOK {
		return "", fmt.Errorf("the leader responded with status %d: %q", response.StatusCode, body)
	}
	return controlCharacters.ReplaceAllString(string(body), "?"), nil
}
