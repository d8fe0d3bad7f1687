package main

import (
	"errors"
	"fmt"
	"log"
	"math/rand/v2"
	"strings"

	"github.com/steadwatch/steadwatch/pkg/controller/reconcile/status"
)

// callFromError measures the State for a reconcile that has joined the errors of size children.
func callFromError(random *rand.Rand, size, rounds int) {
	var err error
	for range size {
		err = errors.Join(err, fmt.Errorf("apply the ConfigMap child-%08x: connection refused", random.Uint32()))
	}
	if got := strings.Count(status.FromError(err).String(), "refused"); got != size {
		log.Panicf("got %d errors in the message, want %d", got, size)
	}
	for range rounds {
		measure("`FromError` of errors that are joined in a loop", 100, func(int) { status.FromError(err) })
	}
}
