package controlplane

import (
	"errors"
	"net"
	"syscall"
	"testing"
)

// Under WSL 2 with mirrored networking, a closed port does not answer. On Linux, a listener whose backlog is full does the same.
func TestPortThatTimesOutIsFree(t *testing.T) {
	listener, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	socket, err := listener.File()
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(syscall.Listen(int(socket.Fd()), 0), socket.Close()); err != nil {
		t.Fatal(err)
	}
	filler, err := net.Dial("tcp", listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer filler.Close()

	if err := reserve(listener.Addr().String()); err != nil {
		t.Errorf("got %v, want the port to count as free", err)
	}
}
