// Package origin remembers from which rest.Config a copy was made. Read-your-writes identifies a
// cluster by the address of the caller's config, and package adapter has to copy that config.
package origin

import (
	"runtime"
	"sync"
	"weak"

	"k8s.io/client-go/rest"
)

// originals maps a weak.Pointer for each copy to the *rest.Config from which it was made.
var originals sync.Map

// Copy returns a copy of config that has the same origin. The caller must not modify the copy.
func Copy(config *rest.Config) *rest.Config {
	copied := rest.CopyConfig(config)
	key := weak.Make(copied)
	originals.Store(key, Of(config))
	runtime.AddCleanup(copied, func(key weak.Pointer[rest.Config]) { originals.Delete(key) }, key)
	return copied
}

// Of returns the config from which Copy has made config, or otherwise config itself.
func Of(config *rest.Config) *rest.Config {
	if original, found := originals.Load(weak.Make(config)); found {
		return original.(*rest.Config)
	}
	return config
}
