package manager

import (
	"fmt"
	"testing"

	"k8s.io/client-go/tools/clientcmd"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"

	"github.com/steadwatch/steadwatch/test/e2e"
)

// The token of a ServiceAccount stands in for an ID token. It has not expired, so the issuer gets no request.
func TestKubeconfigWithTheAuthProviderOIDC(t *testing.T) {
	t.Parallel()
	f := e2e.NewFixture(t, e2e.SharedControlPlane(t))
	f.Must(f.ControlPlane.Apply(t.Context(), fmt.Appendf(nil, `
{apiVersion: v1, kind: ServiceAccount, metadata: {name: developer, namespace: %[1]s}}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: %[1]s}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: cluster-admin}
subjects: [{kind: ServiceAccount, name: developer, namespace: %[1]s}]`, f.Namespace)))
	config, err := f.ControlPlane.ServiceAccountConfig(t.Context(), f.Namespace, "developer")
	f.Must(err)
	file := f.KubeconfigOf(config)
	kubeconfig, err := clientcmd.LoadFromFile(file)
	f.Must(err)
	for _, user := range kubeconfig.AuthInfos {
		settings := map[string]string{"idp-issuer-url": "https://issuer.invalid", "client-id": "kubectl", "id-token": user.Token}
		*user = clientcmdapi.AuthInfo{AuthProvider: &clientcmdapi.AuthProviderConfig{Name: "oidc", Config: settings}}
	}
	f.Must(clientcmd.WriteToFile(*kubeconfig, file))

	f.RunBinary(file, e2e.LongLeaseFlag)

	f.CreateApp()
	f.WaitForDeployment("created", e2e.HasImage("web:1"))
}
