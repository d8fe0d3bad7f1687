package main

import (
	"context"
	"errors"
	"net/http"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/steadwatch/steadwatch/pkg/testing/faultproxy"
)

// The texts that the lab waits for in byhand-plain's output.
const (
	listsPods      = "lists pods"
	watches        = "ListerWatcher  watches"
	enqueues       = "enqueues"
	reconcileReads = "reads spec.replicas"
	createsPod     = "creates a Pod"
	requeues       = "requeues"
	nothingToWrite = "has nothing to write"
)

// The texts that the lab waits for in byhand-hardened's output.
const (
	acquiredLease   = "Successfully acquired lease"
	decodeError     = "replicas" // the field that both client-go's error and ours name
	reconcileFailed = "Reconcile failed"
)

// delay is how long the lab continues to hold back a list or a watch after byhand-plain has
// received its other events. This gives a broken byhand-plain the time to make its mistake.
const delay = time.Second

// part is one experiment of the lab. When play is called, the ReplicaSet web has the one Pod that
// it wants, and no controller is running yet.
type part struct {
	title string
	play  func(context.Context) error
}

func (l *lab) parts() []part {
	return []part{
		{"one change", l.oneChange},
		{"a restart with a slow list", l.slowList},
		{"a write fails", l.failedWrite},
		{"the watch misses a deletion", l.missedDeletion},
		{"the watch lags", l.laggingWatch},
		{"a write keeps failing", l.lastingFailure},
		{"an undecodable object", l.undecodableObject},
		{"the watches go silent", l.silentWatches},
		{"a long outage", l.longOutage},
	}
}

func (l *lab) oneChange(ctx context.Context) error {
	if err := l.startQuietly(ctx); err != nil {
		return err
	}
	l.say("The ReplicaSet web has 1 Pod. Scaling it to 2.")
	if err := l.scale(ctx, 2); err != nil {
		return err
	}
	return l.expectReplicas(ctx, 2)
}

func (l *lab) slowList(ctx context.Context) error {
	before, err := l.replicaSets().Get(ctx, web, metav1.GetOptions{})
	if err != nil {
		return err
	}
	l.say("web already has its 1 Pod. Starting byhand-plain, and holding back the response to its list of Pods.")
	release := l.holdLists("pods")
	if err := l.start(); err != nil {
		return err
	}
	if err := l.await(ctx, enqueues); err != nil {
		return err
	}
	if err := l.followFor(ctx, delay); err != nil {
		return err
	}
	l.say("Letting the list through.")
	release()
	if err := l.expectReplicas(ctx, 1); err != nil {
		return err
	}

	after, err := l.replicaSets().Get(ctx, web, metav1.GetOptions{})
	if err != nil {
		return err
	}
	if after.ResourceVersion != before.ResourceVersion {
		return errors.New("byhand-plain wrote to web, although web's status was already correct")
	}
	return nil
}

func (l *lab) failedWrite(ctx context.Context) error {
	if err := l.startQuietly(ctx); err != nil {
		return err
	}
	l.say("Scaling web from 1 to 2. The first write of its status will fail.")
	writes := 0
	isFirst := func(*http.Request) bool {
		writes++
		return writes == 1
	}
	l.proxy.Add(faultproxy.Rule{URL: "/status", Match: isFirst, Status: http.StatusServiceUnavailable})
	if err := l.scale(ctx, 2); err != nil {
		return err
	}
	return l.expectReplicas(ctx, 2)
}

func (l *lab) missedDeletion(ctx context.Context) error {
	if err := l.startQuietly(ctx); err != nil {
		return err
	}
	l.say("Ending the watch of Pods with 410 Gone.")
	release := l.holdLists("pods")
	l.proxy.ExpireWatches("/pods")
	if err := l.await(ctx, listsPods); err != nil {
		return err
	}
	l.say("Deleting web's only Pod while byhand-plain is still waiting for the new list.")
	if err := l.pods().Delete(ctx, firstPod, metav1.DeleteOptions{}); err != nil {
		return err
	}
	release()
	return l.expectReplicas(ctx, 1)
}

func (l *lab) laggingWatch(ctx context.Context) error {
	if err := l.startQuietly(ctx); err != nil {
		return err
	}
	l.say("Holding back the watch events for Pods, and scaling web from 1 to 2.")
	release := l.proxy.Add(faultproxy.Rule{URL: "/pods", Match: faultproxy.IsWatch, Freeze: true})
	if err := l.scale(ctx, 2); err != nil {
		return err
	}
	if err := l.await(ctx, createsPod); err != nil {
		return err
	}
	l.say("Annotating web, so that it is reconciled again.")
	if err := l.patch(ctx, `{"metadata": {"annotations": {"note": "hello"}}}`); err != nil {
		return err
	}
	if err := l.await(ctx, reconcileReads); err != nil {
		return err
	}
	if err := l.followFor(ctx, delay); err != nil {
		return err
	}
	l.say("Letting the events through.")
	release()
	return l.expectReplicas(ctx, 2)
}

func (l *lab) lastingFailure(ctx context.Context) error {
	if err := l.startQuietly(ctx); err != nil {
		return err
	}
	l.say("Scaling web from 1 to 2. For a while, every creation of a Pod will fail.")
	lift := l.proxy.Add(faultproxy.Rule{URL: "/pods", Method: http.MethodPost, Status: http.StatusServiceUnavailable})
	scaled, err := l.replicaSets().Patch(ctx, web, types.MergePatchType, []byte(`{"spec": {"replicas": 2}}`), metav1.PatchOptions{})
	if err != nil {
		return err
	}
	for range 4 {
		if err := l.await(ctx, requeues); err != nil {
			return err
		}
	}

	current, err := l.replicaSets().Get(ctx, web, metav1.GetOptions{})
	if err != nil {
		return err
	}
	if current.ResourceVersion != scaled.ResourceVersion {
		if err := errors.Join(l.await(ctx, enqueues), l.await(ctx, createsPod)); err != nil {
			return err
		}
		return errors.New("byhand-plain is in a hot loop: each attempt writes to web, and that event ends the backoff")
	}
	l.say("Each retry waited twice as long as the previous retry. Letting the next attempt succeed.")
	lift()
	return l.expectReplicas(ctx, 2)
}
