// Package defaults holds the settings of a queue that the manager and explain also need.
package defaults

import "time"

const (
	// BaseDelay and MaxDelay are the initial and the maximum delay of the default backoff.
	BaseDelay, MaxDelay = 100 * time.Millisecond, 30 * time.Second
	// HighShare, NormalShare and LowShare are the defaults of controller.Options.Shares.
	HighShare, NormalShare, LowShare = 16, 4, 1
	// HistorySize is the maximum number of outcomes that Queue.Recent returns.
	HistorySize = 1000
)
