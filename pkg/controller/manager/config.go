package manager

import (
	"cmp"
	"fmt"

	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/util/flowcontrol"
)

// loadConfig returns Config, or loads the kubeconfig, with the defaults of clientConfig. It also defaults LeaderElectionNamespace.
func (o *Options) loadConfig() (*rest.Config, error) {
	rules := clientcmd.NewDefaultClientConfigLoadingRules()
	rules.ExplicitPath = o.Kubeconfig
	loader := clientcmd.NewNonInteractiveDeferredLoadingClientConfig(rules, nil)
	namespace, _, _ := loader.Namespace() // without a kubeconfig or a pod there is none, and ClientConfig reports other errors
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

// clientConfig returns a copy of the config of any cluster, with a user agent and with the rate limit.
func (o *Options) clientConfig(config *rest.Config) *rest.Config {
	config = rest.CopyConfig(config)
	config.UserAgent = cmp.Or(config.UserAgent, o.Name+"/"+o.Version)
	config.QPS = cmp.Or(config.QPS, -1) // no limit, instead of client-go's 5 a second
	if o.QPS > 0 {
		config.RateLimiter = flowcontrol.NewTokenBucketRateLimiter(float32(o.QPS), max(int(2*o.QPS), 1))
	}
	return config
}
