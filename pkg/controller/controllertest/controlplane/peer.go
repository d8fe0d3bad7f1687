package controlplane

import (
	"context"
	"fmt"
	"net"
	"strings"
	"sync"

	"k8s.io/client-go/rest"
)

// Peer is a further API server on the etcd of a control plane, as in a highly available cluster.
type Peer struct {
	admin     *rest.Config
	process   *process
	etcdProxy *etcdProxy
}

// AddPeer starts a Peer, which runs until Stop. Its link to etcd is part of this process, so it cannot be detached.
// Restore does not restart it. AddPeer must not be called concurrently with other methods.
func (c *ControlPlane) AddPeer(ctx context.Context) (*Peer, error) {
	port, err := FreePort()
	if err != nil {
		return nil, err
	}
	toEtcd, err := newEtcdProxy(strings.TrimPrefix(c.etcdURL, "http://"))
	if err != nil {
		return nil, err
	}
	c.etcdProxies = append(c.etcdProxies, toEtcd)
	p := &Peer{admin: c.Config(), process: c.newAPIServer(port, "http://"+toEtcd.listener.Addr().String()), etcdProxy: toEtcd}
	p.admin.Host = "https://127.0.0.1:" + port
	p.process.name += fmt.Sprint("-peer-", len(c.etcdProxies)) // for a log of its own
	return p, p.process.start(ctx)
}

// Config is [ControlPlane.Config] for this API server.
func (p *Peer) Config() *rest.Config { return rest.CopyConfig(p.admin) }

// Restart kills the API server, starts it again and waits until it is ready.
func (p *Peer) Restart(ctx context.Context) error {
	p.process.stop()
	return p.process.start(ctx)
}

// CutEtcd stops all traffic between this API server and etcd, without closing a connection. The API server keeps its
// watches open and answers from its watch cache. Writes and consistent reads hang.
func (p *Peer) CutEtcd() { p.etcdProxy.setCut(true) }

// HealEtcd undoes CutEtcd. The API server may need some seconds to notice.
func (p *Peer) HealEtcd() { p.etcdProxy.setCut(false) }

// etcdProxy forwards TCP connections to an address, and can be cut.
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
				return // it was closed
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

// forward copies one direction of a connection. While the link is cut, it passes on neither data nor the end.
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

// close refuses new connections. The others end with the processes at their ends.
func (p *etcdProxy) close() {
	p.listener.Close()
	p.setCut(false)
}
