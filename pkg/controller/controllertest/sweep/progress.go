package sweep

import (
	"io"
	"log"
	"sync/atomic"

	"github.com/steadwatch/steadwatch/pkg/controller/controllertest/internal/progress"
)

// progressLog logs each phase of the sweep, and at regular intervals how many runs are left.
type progressLog struct {
	out  *log.Logger
	left atomic.Int64 // The number of runs that the current phase has not finished.
	stop func()
}

func startProgress(out io.Writer) *progressLog {
	p := &progressLog{out: log.New(out, "", 0)}
	p.stop = progress.Start(func() {
		if left := p.left.Load(); left > 0 {
			p.out.Printf("  runs left: %d", left)
		}
	})
	return p
}

func (p *progressLog) startPhase(phase string, runs int) {
	p.left.Store(int64(runs))
	p.out.Print(phase)
}
