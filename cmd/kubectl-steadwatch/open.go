package main

import (
	"context"
	"fmt"
	"net"
	"os"
	"time"
)

// reopenDelay is the time between two attempts to restore the port forwarding of open.
const reopenDelay = 2 * time.Second

// open forwards a local port to the leader and prints the URL of the leader's live debug page. It
// blocks until ctx is canceled.
//
// The port forwarding ends when the leader's pod does. open then forwards the same port to the next
// leader, so that an open page recovers by itself.
func (p *plugin) open(ctx context.Context) error {
	address, err := p.forwardToLeader(ctx, "")
	if err != nil {
		return err
	}
	_, port, err := net.SplitHostPort(address)
	if err != nil {
		return err
	}
	fmt.Printf("http://%s (press Ctrl-C to stop)\n", address)

	var reported string
	for {
		p.leaders.wait()
		if ctx.Err() != nil {
			return nil
		}
		problem := "the port forwarding has ended"
		if err != nil {
			problem = printable(err.Error())
		}
		if problem != reported {
			fmt.Fprintln(os.Stderr, "Reconnecting, because", problem)
			reported = problem
		}
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(reopenDelay):
		}
		if _, err = p.forwardToLeader(ctx, port); err == nil {
			fmt.Fprintln(os.Stderr, "Reconnected")
			reported = ""
		}
	}
}

// forwardToLeader finds the current leader, forwards localPort to it, and returns the local
// address. If localPort is empty, kubectl chooses a port.
func (p *plugin) forwardToLeader(ctx context.Context, localPort string) (address string, _ error) {
	leases, err := findLeases(ctx, p.kubectl, p.lease)
	if err != nil {
		return "", err
	}
	lease, err := onlyLease(leases)
	if err != nil {
		return "", err
	}
	clear(p.checkedLeaders) // another pod can hold the Lease by now
	if err := p.checkLeader(ctx, lease, lease.reconciledResources()...); err != nil {
		return "", err
	}
	return p.leaders.startForwarding(ctx, lease, localPort)
}
