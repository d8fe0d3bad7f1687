package controlplane

import (
	"context"
	"fmt"
	"net"
	"strings"
	"sync"

	"k8s.io/client-go/rest"
)

// Peer is an additional API server that shares the etcd of a control plane, as in a highly
// available cluster.
type Peer struct {
	admin     *rest.Config
	process   *process
	etcdProxy *etcdProxy
}

// AddPeer starts an additional API server, which runs until Stop is called. The peer reaches etcd
// through a proxy in the calling process, so it stops working when that process exits, even with
// Config.Detach. Restore does not restart the peer. AddPeer must not be called concurrently with
// other methods.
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
	p.process.name += fmt.Sprint("-peer-", len(c.etcdProxies)) // gives it a separate log file
	return p, p.process.start(ctx)
}

// Config is like [ControlPlane.Config], but the configuration connects to this API server.
func (p *Peer) Config() *rest.Config { return rest.CopyConfig(p.admin) }

// Restart kills the API server, starts it again and waits until it is ready.
func (p *Peer) Restart(ctx context.Context) error {
	p.process.stop()
	return p.process.start(ctx)
}

// CutEtcd blocks all traffic between this API server and etcd, without closing any connection. The
// API server keeps its watches open and serves reads from its watch cache. Writes and consistent
// reads hang.
func (p *Peer) CutEtcd() { p.etcdProxy.setCut(true) }

// HealEtcd restores the traffic that CutEtcd blocked. The API server can take a few seconds to
// recover.
func (p *Peer) HealEtcd() { p.etcdProxy.setCut(false) }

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
