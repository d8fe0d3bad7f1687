package controlplane

import (
	"encoding/pem"
	"net/http"
	"net/http/httptest"
	"sync"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/steadwatch/steadwatch/pkg/conversion"
)

// conversionServer has no state, so all control planes of this process share it.
var conversionServer = sync.OnceValue(func() *httptest.Server {
	return httptest.NewTLSServer(http.HandlerFunc(conversion.Handle))
})

// serveConversion points a CRD that declares moves at this process, because the API server cannot
// reach a Service. It leaves any other object unchanged.
func serveConversion(object *unstructured.Unstructured) error {
	if !conversion.IsConfigured(object) {
		return nil
	}
	server := conversionServer()
	return conversion.Redirect(object, server.URL, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}))
}
