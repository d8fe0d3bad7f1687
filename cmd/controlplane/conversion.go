package main

import (
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"time"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	utilyaml "k8s.io/apimachinery/pkg/util/yaml"
	"k8s.io/client-go/util/cert"
	"sigs.k8s.io/yaml"

	"github.com/steadwatch/steadwatch/pkg/conversion"
)

const (
	// webhookName is the name under which this program runs as the conversion webhook.
	webhookName = "conversion-webhook"

	addressFile = dir + "/conversion.address"
	certFile    = dir + "/conversion.crt"
	keyFile     = dir + "/conversion.key"
)

// redirectConversion copies manifests, and points each CRD that declares moves at a webhook on
// this machine. The API server of a control plane cannot reach a Service.
func redirectConversion(in io.Reader, out io.Writer) error {
	address, caBundle, err := findWebhook()
	if err != nil {
		address, caBundle, err = startWebhook()
	}
	if err != nil {
		return fmt.Errorf("start the conversion webhook of the control plane in %s: %w", dir, err)
	}
	for decoder := utilyaml.NewYAMLToJSONDecoder(in); ; {
		var object unstructured.Unstructured
		if err := decoder.Decode(&object); errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}
		if len(object.Object) == 0 {
			continue
		}
		if conversion.IsConfigured(&object) {
			if err := conversion.Redirect(&object, "https://"+address, caBundle); err != nil {
				return err
			}
		}
		document, err := yaml.Marshal(object.Object)
		if err != nil {
			return err
		}
		fmt.Fprintf(out, "---\n%s", document)
	}
}

// findWebhook returns an error unless an earlier command has started a webhook that still runs.
func findWebhook() (address string, caBundle []byte, _ error) {
	stored, addressErr := os.ReadFile(addressFile)
	caBundle, certErr := os.ReadFile(certFile)
	roots, err := cert.NewPoolFromBytes(caBundle)
	if err := errors.Join(addressErr, certErr, err); err != nil {
		return "", nil, err
	}
	connection, err := tls.DialWithDialer(&net.Dialer{Timeout: time.Minute}, "tcp", string(stored), &tls.Config{RootCAs: roots})
	if err != nil {
		return "", nil, err
	}
	return string(stored), caBundle, connection.Close()
}

// startWebhook starts this program as a webhook that runs until the command "down". The webhook
// inherits its listener, so it accepts connections immediately.
func startWebhook() (address string, caBundle []byte, _ error) {
	realDir, err := filepath.Abs(dir)
	if err == nil {
		realDir, err = filepath.EvalSymlinks(realDir)
	}
	if err != nil {
		return "", nil, err
	}
	listener, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		return "", nil, err
	}
	defer listener.Close()
	socket, err := listener.File()
	if err != nil {
		return "", nil, err
	}
	defer socket.Close()
	caBundle, key, certErr := cert.GenerateSelfSignedCertKey("127.0.0.1", nil, nil)
	program, programErr := os.Executable()
	address = listener.Addr().String()
	if err := errors.Join(certErr, programErr, os.WriteFile(certFile, caBundle, 0o600), os.WriteFile(keyFile, key, 0o600),
		os.WriteFile(addressFile, []byte(address), 0o600)); err != nil {
		return "", nil, err
	}
	command := exec.Command(program)
	command.Args[0] = filepath.Join(realDir, webhookName) // Down finds the process by this name
	command.ExtraFiles = []*os.File{socket}
	command.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	return address, caBundle, command.Start()
}

// serveWebhookIfRequested does not return in the process that startWebhook has started.
func serveWebhookIfRequested() {
	if filepath.Base(os.Args[0]) != webhookName {
		return
	}
	const firstExtraFile = 3
	listener, err := net.FileListener(os.NewFile(firstExtraFile, "listener"))
	if err == nil {
		_ = http.ServeTLS(listener, http.HandlerFunc(conversion.Handle), certFile, keyFile)
	}
	os.Exit(1) // the next command starts another webhook
}
