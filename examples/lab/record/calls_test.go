package main

import (
	"context"
	"errors"
	"strings"
	"testing"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/tools/cache"
)

func TestWatchStatusShowsTheFirstError(t *testing.T) {
	events := watch.NewRaceFreeFake()
	events.Error(&apierrors.NewResourceExpired("too old resource version").ErrStatus)
	events.Error(&apierrors.NewInternalError(errors.New("http2: response body closed")).ErrStatus)
	events.Stop()
	source := &cache.ListWatch{WatchFuncWithContext: func(context.Context, metav1.ListOptions) (watch.Interface, error) {
		return events, nil
	}}
	p := &pipeline{}

	recorded := must(recordedSource{source, p}.WatchWithContext(t.Context(), metav1.ListOptions{}))
	defer recorded.Stop()
	for range recorded.ResultChan() { // until the watch has ended
	}

	if got := p.current().WatchStatus; !strings.Contains(got, "410 Expired") {
		t.Errorf("got the status %q, want 410 Expired", got)
	}
}
