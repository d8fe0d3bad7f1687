package external

import (
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/http"
	"os"

	"k8s.io/client-go/util/cert"
)

// Certificate lets the proxy answer in the name of a controller's fixed https hosts.
type Certificate struct {
	// File holds the certificates that the controller must trust. The caller removes the file. The
	// private key is never stored.
	File string
	pair tls.Certificate
}

// NewCertificate generates a certificate for the given DNS names. All runs can share it.
func NewCertificate(hosts []string) (*Certificate, error) {
	chain, key, err := cert.GenerateSelfSignedCertKey(hosts[0], nil, hosts[1:])
	if err != nil {
		return nil, err
	}
	pair, err := tls.X509KeyPair(chain, key)
	if err != nil {
		return nil, err
	}
	file, err := os.CreateTemp("", "sweep-*.crt")
	if err != nil {
		return nil, err
	}
	_, err = file.Write(chain)
	return &Certificate{file.Name(), pair}, errors.Join(err, file.Close())
}

// Environment returns the variables that make a program send its calls to the proxy at listen.
// They exempt loopback addresses, and so the API server.
func (c *Certificate) Environment(listen string) (variables []string) {
	for _, name := range []string{"HTTPS_PROXY", "https_proxy", "HTTP_PROXY", "http_proxy"} {
		variables = append(variables, name+"=http://"+listen)
	}
	for _, name := range []string{"SSL_CERT_FILE", "AWS_CA_BUNDLE", "CURL_CA_BUNDLE", "NODE_EXTRA_CA_CERTS", "REQUESTS_CA_BUNDLE"} {
		variables = append(variables, name+"="+c.File)
	}
	return append(variables, "NO_PROXY=127.0.0.1,localhost", "no_proxy=127.0.0.1,localhost", "NODE_USE_ENV_PROXY=1")
}

// withTunnels returns a handler that answers a CONNECT request itself, and lets server handle the
// calls inside the tunnel. It refuses the hosts that the certificate lacks, and never dials a host.
func (p *proxy) withTunnels(server *http.Server, next http.Handler, certificate *Certificate) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if host := r.URL.Hostname(); host != "" && certificate.pair.Leaf.VerifyHostname(host) != nil {
			p.run.TraceFailure("refused a host that is not in external.hosts", host)
			w.WriteHeader(http.StatusForbidden)
			return
		}
		if r.Method != http.MethodConnect {
			next.ServeHTTP(w, r)
			return
		}
		raw, _, err := http.NewResponseController(w).Hijack()
		if err != nil {
			return
		}
		_, _ = io.WriteString(raw, "HTTP/1.1 200 OK\r\n\r\n") // a failure shows in the handshake
		tunnel := tls.Server(raw, &tls.Config{Certificates: []tls.Certificate{certificate.pair}})
		if err := tunnel.HandshakeContext(r.Context()); err != nil {
			p.run.TraceFailure("the TLS handshake failed, so check that the controller trusts SSL_CERT_FILE", err.Error())
			_ = raw.Close() // the connection is already broken
			return
		}
		// Serve returns at once, and the server keeps serving the tunnel.
		_ = server.Serve(&singleListener{conn: tunnel})
	})
}

// singleListener is a net.Listener that accepts one existing connection.
type singleListener struct {
	conn       net.Conn
	isAccepted bool
}

func (l *singleListener) Accept() (net.Conn, error) {
	if l.isAccepted {
		return nil, net.ErrClosed
	}
	l.isAccepted = true
	return l.conn, nil
}

func (l *singleListener) Addr() net.Addr { return l.conn.LocalAddr() }
func (l *singleListener) Close() error   { return nil }
