//go:build long

package main

import (
	"testing"

	"github.com/steadwatch/steadwatch/pkg/testing/faultproxy"
)

// The cluster accepts connections and requests, but never responds.
func TestClusterFreezes(t *testing.T) {
	testOutage(t, func(proxy *faultproxy.Proxy) func() error {
		lift := proxy.Add(faultproxy.Rule{Freeze: true})
		return func() error {
			lift()
			return nil
		}
	})
}
