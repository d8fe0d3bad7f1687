//go:build long

package faults

import (
	"net"
	"sync"
)

// etcdProxy is a TCP proxy between an API server and etcd. It can block all traffic to simulate a
// network partition.
type etcdProxy struct {
	listener net.Listener
	changed  *sync.Cond // its lock guards isCut
	isCut    bool
}

func newEtcdProxy(address string) (*etcdProxy, error) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	p := &etcdProxy{listener: listener, changed: sync.NewCond(new(sync.Mutex))}
	go func() {
		for {
			client, err := listener.Accept()
			if err != nil {
				return // the listener was closed
			}
			server, err := net.Dial("tcp", address)
			if err != nil {
				client.Close()
				continue
			}
			go p.forward(client, server)
			go p.forward(server, client)
		}
	}()
	return p, nil
}

// forward copies data in one direction between two connections, and closes the destination when the
// source is closed. While traffic is blocked (isCut is true), it delays both the data and the
// close.
func (p *etcdProxy) forward(from, to net.Conn) {
	defer to.Close()
	buffer := make([]byte, 32<<10)
	for {
		n, readErr := from.Read(buffer)
		p.waitWhileCut()
		if _, err := to.Write(buffer[:n]); err != nil || readErr != nil {
			return
		}
	}
}

func (p *etcdProxy) waitWhileCut() {
	p.changed.L.Lock()
	defer p.changed.L.Unlock()
	for p.isCut {
		p.changed.Wait()
	}
}

func (p *etcdProxy) setCut(isCut bool) {
	p.changed.L.Lock()
	defer p.changed.L.Unlock()
	p.isCut = isCut
	p.changed.Broadcast()
}

// close stops accepting connections and unblocks the traffic. Existing connections are closed when
// the API server or etcd exits.
func (p *etcdProxy) close() {
	p.listener.Close()
	p.setCut(false)
}
