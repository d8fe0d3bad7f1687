package process

import (
	"fmt"
	"os"
	"runtime/debug"
	"strconv"
)

// softLimitShare is the part of the container's memory limit that the Go runtime aims to stay
// below. The rest is headroom for the binary, and for what is allocated during a garbage
// collection. See https://go.dev/doc/gc-guide#Memory_limit.
const softLimitShare = 0.75

// setSoftMemoryLimit makes the Go runtime collect garbage before the container runs out of memory.
// It reads the container's limit, in bytes, from the environment variable MEMORY_LIMIT. It does
// nothing if that variable is unset, or if the user has set GOMEMLIMIT.
//
// The manifests do not set GOMEMLIMIT, because the downward API cannot provide a percentage of the
// container's limit.
func setSoftMemoryLimit() error {
	value := os.Getenv("MEMORY_LIMIT")
	if value == "" || os.Getenv("GOMEMLIMIT") != "" {
		return nil
	}
	limit, err := strconv.ParseInt(value, 10, 64)
	if err != nil || limit <= 0 {
		return fmt.Errorf("MEMORY_LIMIT=%s: want a number of bytes, such as 536870912", value)
	}
	debug.SetMemoryLimit(int64(softLimitShare * float64(limit)))
	return nil
}
