//go:build long

package apiserver

import "testing"

func TestListEndsOnRandomServersAllSeeds(t *testing.T) { testRandomServers(t, 500) }

func TestListEndsOnRandomServersWithSlowEtcdAllSeeds(t *testing.T) {
	testRandomServersWithSlowEtcd(t, 300)
}
