package faultproxy

import (
	"crypto/rand"
	"crypto/subtle"
	"encoding/json"
	"net/http"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
)

// token admits a client to every proxy of this process. A proxy forwards requests with its own
// credentials, so it must refuse the other users of the machine.
var token = rand.Text()

func hasToken(r *http.Request) bool {
	return subtle.ConstantTimeCompare([]byte(r.Header.Get("Authorization")), []byte("Bearer "+token)) == 1
}

// refuse responds with a Status object, so that client-go and kubectl show the message.
func refuse(w http.ResponseWriter) {
	status := apierrors.NewUnauthorized("the fault proxy requires its own token: " +
		"send the BearerToken of Proxy.Config, or in a sweep the token in $KUBECONFIG").Status()
	status.APIVersion, status.Kind = "v1", "Status"
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(http.StatusUnauthorized)
	_ = json.NewEncoder(w).Encode(status) // fails only if the client has left
}
