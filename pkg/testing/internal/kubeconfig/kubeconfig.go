// Package kubeconfig writes kubeconfig files for the programs that tests start.
package kubeconfig

import (
	"errors"
	"os"

	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"
)

// Write writes a kubeconfig file with the server, the CA and the bearer token of config. The file
// contains one context, one cluster and one user, which all have the given name. The namespace
// argument sets the default namespace of the context and can be empty. Only the current user can
// read the file.
func Write(file string, config *rest.Config, name, namespace string) error {
	// WriteToFile makes only a new file private.
	if err := os.Chmod(file, 0o600); err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	return clientcmd.WriteToFile(clientcmdapi.Config{
		CurrentContext: name,
		Contexts:       map[string]*clientcmdapi.Context{name: {Cluster: name, AuthInfo: name, Namespace: namespace}},
		Clusters:       map[string]*clientcmdapi.Cluster{name: {Server: config.Host, CertificateAuthorityData: config.CAData}},
		AuthInfos:      map[string]*clientcmdapi.AuthInfo{name: {Token: config.BearerToken}},
	}, file)
}
