package controller_test

import (
	"context"
	"errors"
	"strings"
	"testing"

	"k8s.io/client-go/tools/cache"
	"k8s.io/klog/v2"
	"k8s.io/klog/v2/textlogger"

	"github.com/steadwatch/steadwatch/pkg/controller"
)

func TestLoggedErrorIsBoundedAndEscaped(t *testing.T) {
	var log strings.Builder
	ctx, cancel := context.WithCancel(klog.NewContext(t.Context(), textlogger.NewLogger(textlogger.NewConfig(textlogger.Output(&log)))))
	defer cancel()
	queue := controller.NewQueue("test", controller.Options{Workers: 1})
	queue.Add(cache.NewObjectName("prod", "web"))
	err := queue.Run(ctx, func(context.Context, cache.ObjectName) (controller.Result, error) {
		cancel()
		return controller.Result{}, errors.New("first\r\x1b[2K\nsecond" + strings.Repeat("x", 40_000))
	})
	if got := log.String(); err != nil || len(got) > 10_000 || strings.ContainsAny(got, "\r\x1b") || !strings.Contains(got, "second") {
		t.Errorf("%v, logged %d bytes: %.300q", err, len(got), got)
	}
}
