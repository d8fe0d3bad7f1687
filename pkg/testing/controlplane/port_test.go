package controlplane

import (
	"errors"
	"net"
	"os/exec"
	"sync"
	"syscall"
	"testing"
	"time"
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

func TestPortOfAnotherServerIsNotFree(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	if err := reserve(listener.Addr().String()); !errors.Is(err, syscall.EADDRINUSE) {
		t.Errorf("got %v, want EADDRINUSE", err)
	}
}

// A process inherits the open sockets of its parent, from its fork until its exec.
func TestFreePortIsFreeWhileProcessesStart(t *testing.T) {
	var starters sync.WaitGroup
	t.Cleanup(starters.Wait)
	for range 4 {
		starters.Go(func() {
			for t.Context().Err() == nil {
				_ = exec.Command("true").Run()
			}
		})
	}

	for range 500 {
		port, err := FreePort()
		if err != nil {
			t.Fatal(err)
		}
		listener, err := net.Listen("tcp", net.JoinHostPort("127.0.0.1", port))
		if err != nil {
			t.Fatalf("got %v, want the port to be free", err)
		}
		listener.Close()
		time.Sleep(100 * time.Microsecond) // This lets the processes start in between.
	}
}
