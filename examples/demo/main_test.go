package main

import (
	"net"
	"testing"

	"github.com/steadwatch/steadwatch/pkg/testing/controlplane"
)

func TestLivePageMovesOnlyIfItsPortIsInUse(t *testing.T) {
	preferred, err := controlplane.FreePort()
	if err != nil {
		t.Fatal(err)
	}
	if got, err := portOrAnother(preferred); got != preferred || err != nil {
		t.Errorf("got the port %q and the error %v, want %s", got, err, preferred)
	}

	listener, err := net.Listen("tcp", "127.0.0.1:"+preferred)
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	if got, err := portOrAnother(preferred); got == preferred || err != nil {
		t.Errorf("got the port %q and the error %v, want another port", got, err)
	}
}
