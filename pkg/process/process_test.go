package process

import (
	"runtime/debug"
	"testing"
)

func TestSetSoftMemoryLimit(t *testing.T) {
	const unchanged = 1 << 40
	for _, test := range []struct {
		reason, containerLimit, goLimit string
		want                            int64
		wantError                       bool
	}{
		{reason: "the soft limit leaves headroom", containerLimit: "536870912", want: 384 << 20},
		{reason: "a process outside of a container has no limit", want: unchanged},
		{reason: "GOMEMLIMIT takes precedence", containerLimit: "536870912", goLimit: "1TiB", want: unchanged},
		{reason: "a unit is rejected", containerLimit: "512Mi", want: unchanged, wantError: true},
		{reason: "zero would collect garbage all the time", containerLimit: "0", want: unchanged, wantError: true},
	} {
		t.Run(test.reason, func(t *testing.T) {
			t.Setenv("MEMORY_LIMIT", test.containerLimit)
			t.Setenv("GOMEMLIMIT", test.goLimit)
			original := debug.SetMemoryLimit(unchanged)

			err := setSoftMemoryLimit()

			got := debug.SetMemoryLimit(original)
			if got != test.want || (err != nil) != test.wantError {
				t.Errorf("got the limit %d and the error %v, want %d and an error: %t",
					got, err, test.want, test.wantError)
			}
		})
	}
}
