package sweep

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"k8s.io/client-go/rest"

	"github.com/steadwatch/steadwatch/pkg/controller/controllertest/faultproxy"
	"github.com/steadwatch/steadwatch/pkg/internal/roundtrip"
)

// instance is a Controller from its start to its crash. It has a proxy of its own, so no goroutine
// that it leaves behind can reach the API server afterwards.
type instance struct {
	ctx   context.Context
	crash context.CancelFunc
	proxy *faultproxy.Proxy
	done  chan struct{}
}

// interceptor responds to a request of an instance. It may change the request and pass it on to next.
type interceptor func(i *instance, r *http.Request, next http.RoundTripper) (*http.Response, error)

// startInstance runs a controller in the background. Whenever the controller returns by itself,
// startInstance calls onExit and starts the controller again.
func startInstance(ctx context.Context, server *rest.Config, controller Controller, intercept interceptor,
	onExit func(error)) (*instance, error) {
	i := &instance{done: make(chan struct{})}
	i.ctx, i.crash = context.WithCancel(ctx)
	server = rest.CopyConfig(server)
	server.Wrap(func(next http.RoundTripper) http.RoundTripper {
		return roundtrip.Func(func(r *http.Request) (*http.Response, error) {
			r = r.Clone(r.Context())
			r.Header.Set("Authorization", "Bearer "+server.BearerToken) // instead of the token in a Program's kubeconfig
			return intercept(i, r, next)
		})
	})
	var err error
	if i.proxy, err = faultproxy.Start(server); err != nil {
		i.crash()
		return nil, err
	}
	go func() {
		defer close(i.done)
		for i.ctx.Err() == nil {
			config := i.proxy.Config()
			config.QPS = -1 // no limit
			if err := call(i.ctx, controller, config); i.ctx.Err() == nil {
				onExit(err)
				_ = sleep(i.ctx, time.Second) // the loop looks at i.ctx
			}
		}
	}()
	return i, nil
}

// call calls a controller, and returns a panic as an error.
func call(ctx context.Context, controller Controller, config *rest.Config) (err error) {
	ctx, cancel := context.WithCancel(ctx) // ends what the controller leaves running when it returns
	defer cancel()
	defer func() {
		if value := recover(); value != nil {
			err = fmt.Errorf("panic: %v", value)
		}
	}()
	return controller(ctx, config)
}

// stop crashes the instance and waits until its Controller has returned. It may be called again.
func (i *instance) stop() error {
	i.crash()
	i.proxy.Close()
	select {
	case <-i.done:
		return nil
	case <-time.After(time.Minute):
		return errors.New("the controller has not returned within a minute after its context ended")
	}
}

// sleep waits for a duration. If ctx ends first, it returns the cause.
func sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
	return context.Cause(ctx)
}
