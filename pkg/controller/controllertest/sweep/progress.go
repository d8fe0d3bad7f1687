package sweep

import (
	"io"
	"log"
	"sync/atomic"

	"github.com/steadwatch/steadwatch/pkg/controller/controllertest/internal/progress"
)

// progressLog logs the start of each phase of the sweep. It also periodically logs how many runs
// remain.
type progressLog struct {
	out  *log.Logger
	left atomic.Int64 // number of unfinished runs in the current phase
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
