package sweep

import (
	"context"
	"io"
	"log"
	"sync"
	"sync/atomic"
	"time"
)

// progress says what the sweep is doing.
type progress struct {
	out  *log.Logger
	left atomic.Int64 // runs of the current phase
	stop func()
}

func startProgress(out io.Writer) *progress {
	p := &progress{out: log.New(out, "", 0)}
	ctx, cancel := context.WithCancel(context.Background())
	var repeating sync.WaitGroup
	repeating.Go(func() {
		for sleep(ctx, 15*time.Second) == nil {
			if left := p.left.Load(); left > 0 {
				p.out.Printf("  runs left: %d", left)
			}
		}
	})
	p.stop = func() {
		cancel()
		repeating.Wait()
	}
	return p
}

func (p *progress) begin(phase string, runs int) {
	p.left.Store(int64(runs))
	p.out.Print(phase)
}
