package process

import (
	"context"
	"crypto/tls"
	"net"
	"net/http"
	"testing"

	"github.com/steadwatch/steadwatch/pkg/internal/testapi"
)

func TestRunFailsIfAnAddressIsTaken(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()

	ctx, shutDown := context.WithCancel(t.Context())
	defer shutDown()
	stop := Serve(ctx, shutDown, &http.Server{Addr: "127.0.0.1:0"}, &http.Server{Addr: listener.Addr().String()})

	testapi.CheckError(t, "the context", ctx.Err(), "canceled")
	testapi.CheckError(t, "stop", stop(), "listen tcp "+listener.Addr().String())
}

func TestRunReturnsTheErrorOfEachServer(t *testing.T) {
	// This server fails after it has started to listen, because HTTP/2 does not allow its only cipher suite.
	failing := func() *http.Server {
		config := &tls.Config{NextProtos: []string{"h2"}, CipherSuites: []uint16{tls.TLS_RSA_WITH_AES_128_CBC_SHA}}
		return &http.Server{Addr: "127.0.0.1:0", TLSConfig: config}
	}
	ctx, shutDown := context.WithCancel(t.Context())
	defer shutDown()
	stop := Serve(ctx, shutDown, failing())
	<-ctx.Done()
	testapi.CheckError(t, "stop of a single server", stop(), "serve 127.0.0.1:0")

	stop = Serve(ctx, shutDown, failing(), &http.Server{Addr: "no port"}, &http.Server{Addr: "nor here"})
	err := stop()

	for _, want := range []string{"serve 127.0.0.1:0", "no port", "nor here"} {
		testapi.CheckError(t, "stop", err, want)
	}
}

// Projects that come from kubebuilder pass this address.
func TestAddressZeroDisablesAServer(t *testing.T) {
	o := parseOptions(t, "--metrics-bind-address=0", "--health-probe-bind-address=0", "--debug-bind-address=0")

	ctx, shutDown := context.WithCancel(t.Context())
	defer shutDown()
	stop := Serve(ctx, shutDown,
		&http.Server{Addr: o.HealthAddress}, &http.Server{Addr: o.MetricsAddress}, &http.Server{Addr: o.DebugAddress})

	testapi.CheckError(t, "the context", ctx.Err(), "")
	testapi.CheckError(t, "stop", stop(), "")
}
