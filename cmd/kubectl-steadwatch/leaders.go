package main

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"regexp"
	"sync"
	"time"
)

// A tenant's pod can pose as a leader, so a response is limited in size, and its control characters are replaced.
const maxResponseSize = 16 << 20

// controlCharacters matches all but newline.
var controlCharacters = regexp.MustCompile(`[^\P{Cc}\n]`)

// leaderClient reaches the debug endpoints of the pods that hold Leases, with one "kubectl port-forward" for each.
type leaderClient struct {
	kubectl    *kubectl
	format     string            // of the responses
	addresses  map[string]string // local ones, by Lease
	forwarding sync.WaitGroup    // the port-forward processes
}

func newLeaderClient(k *kubectl, format string) *leaderClient {
	return &leaderClient{kubectl: k, format: format, addresses: map[string]string{}}
}

// query returns the response of a leader's debug endpoint, safe for a terminal. The request carries no credentials.
func (l *leaderClient) query(ctx context.Context, lease object, endpoint string, query url.Values) (string, error) {
	address, err := l.forward(ctx, lease)
	if err != nil {
		return "", err
	}
	client := http.Client{Timeout: time.Minute}
	response, err := client.Get("http://" + address + "/debug/" + endpoint + "?format=" + l.format + "&" + query.Encode())
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(http.MaxBytesReader(nil, response.Body, maxResponseSize))
	if err != nil {
		return "", err
	}
	if response.StatusCode != http.StatusOK {
		return "", fmt.Errorf("the leader responded with status %d: %q", response.StatusCode, body)
	}
	return controlCharacters.ReplaceAllString(string(body), "?"), nil
}

// forward returns a local address for the debug port of a Lease's holder, valid until ctx is canceled.
func (l *leaderClient) forward(ctx context.Context, lease object) (address string, err error) {
	if address, found := l.addresses[lease.String()]; found {
		return address, nil
	}
	pod, port := lease.holderPod(), lease.Metadata.Labels[debugPortLabel]
	command := l.kubectl.command(ctx, "port-forward", "pod/"+pod, "-n", lease.Metadata.Namespace, ":"+port)
	command.Stderr = os.Stderr
	stdout, err := command.StdoutPipe()
	if err != nil {
		return "", err
	}
	if err := command.Start(); err != nil {
		return "", err
	}
	_, err = fmt.Fscanf(stdout, "Forwarding from %s", &address)
	l.forwarding.Go(func() {
		_, _ = io.Copy(io.Discard, stdout) // kubectl logs every connection, and would block if nobody read that
		_ = command.Wait()                 // kubectl prints its own errors, and in the end it is killed
	})
	if err != nil {
		return "", fmt.Errorf("cannot forward to the debug port %q of pod %q, which holds Lease %s", port, pod, lease)
	}
	l.addresses[lease.String()] = address
	return address, nil
}

// wait returns when all port forwarding has ended.
func (l *leaderClient) wait() { l.forwarding.Wait() }
