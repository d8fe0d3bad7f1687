//go:build !linux && !darwin

package election

import "errors"

// Other systems get no lock file, so the Lease of a dead process always has to expire.

func (f *lockFile) create(string) error { return errors.ErrUnsupported }

func (f *lockFile) remove() {}

func readIfDead(string) (_ deadProcess, isDead bool) { return deadProcess{}, false }
