package manager

import (
	"cmp"
	"fmt"

	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/util/flowcontrol"
)

// loadConfig returns the client config for the Manager's own cluster. It uses o.Config if that is
// set, and loads the kubeconfig otherwise. In both cases it applies the defaults of clientConfig.
// It also sets o.LeaderElectionNamespace if that field is empty.
func (o *Options) loadConfig() (*rest.Config, error) {
	rules := clientcmd.NewDefaultClientConfigLoadingRules()
	rules.ExplicitPath = o.Kubeconfig
	loader := clientcmd.NewNonInteractiveDeferredLoadingClientConfig(rules, nil)
	// The error is ignored. There is no namespace without a kubeconfig or a pod, and ClientConfig
	// below reports all other errors.
	namespace, _, _ := loader.Namespace()
	o.LeaderElectionNamespace = cmp.Or(o.LeaderElectionNamespace, namespace, "default")
	if o.Config != nil {
		return o.clientConfig(o.Config), nil
	}
	config, err := loader.ClientConfig()
	if err != nil {
		return nil, fmt.Errorf("load --kubeconfig: %w", err)
	}
	return o.clientConfig(config), nil
}

// clientConfig returns a copy of config with the Manager's default user agent and its rate limit
// applied. It is used for the Manager's own cluster and for added clusters.
func (o *Options) clientConfig(config *rest.Config) *rest.Config {
	config = rest.CopyConfig(config)
	config.UserAgent = cmp.Or(config.UserAgent, o.Name+"/"+o.Version)
	// The default is no limit, instead of client-go's 5 requests per second.
	config.QPS = cmp.Or(config.QPS, -1)
	if o.QPS > 0 {
		config.RateLimiter = flowcontrol.NewTokenBucketRateLimiter(float32(o.QPS), max(int(2*o.QPS), 1))
	}
	return config
}
