package controlplane

import (
	"errors"
	"net"
	"syscall"
	"testing"
)

func TestFreePortIsReservedUntilItsServerStarts(t *testing.T) {
	port, err := FreePort()
	if err != nil {
		t.Fatal(err)
	}
	address := net.JoinHostPort("127.0.0.1", port)
	if err := reserve(address); !errors.Is(err, syscall.EADDRINUSE) {
		t.Errorf("a second reservation: got %v, want EADDRINUSE", err)
	}
	listener, err := net.Listen("tcp", address)
	if err != nil {
		t.Fatalf("its server: got %v, want it to listen", err)
	}
	listener.Close()
}
