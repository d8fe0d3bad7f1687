package sweep

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"os"
	"strings"
	"sync"
	"sync/atomic"

	"k8s.io/client-go/util/workqueue"

	"github.com/steadwatch/steadwatch/pkg/testing/internal/progress"
	"github.com/steadwatch/steadwatch/pkg/testing/sweep/internal/compare"
	"github.com/steadwatch/steadwatch/pkg/testing/sweep/internal/external"
)

// Run is like [Test], but returns the report instead of failing a test. Use it in a command, or in
// a test that expects findings.
//
// Run returns an error if the sweep could not be completed, for example because ctx was canceled.
// If some runs had already finished, Run also returns a report on them, which is marked as
// incomplete.
func Run(ctx context.Context, scenario Scenario, options Options) (*Report, error) {
	s := &sweep{
		sweepResults:  sweepResults{scenario: scenario},
		options:       options,
		isOnlyUpgrade: options.Only != nil && selectsOnlyUpgrade(options.Only.String()),
		isSelected:    func(run string) bool { return options.Only == nil || options.Only.MatchString(run) },
	}
	return s.run(ctx)
}

// selectsOnlyUpgrade reports whether the regular expression is exactly "upgrade", apart from ^ and
// $. In that case, the sweep can skip the runs without faults. For any other expression, it needs
// these runs to learn the names that the expression could match.
func selectsOnlyUpgrade(expression string) bool {
	return strings.Trim(expression, "^$") == upgradeRunName
}

// sweep executes all runs of a scenario and collects their results.
type sweep struct {
	sweepResults
	mu sync.Mutex // guards sweepResults.nondeterministic

	options Options
	// isSelected reports whether the named run was selected, for example with -run. It must be
	// called only once for each run.
	isSelected    func(run string) bool
	isOnlyUpgrade bool
	certificate   *external.Certificate // nil without External.Hosts

	progress *log.Logger
	runsLeft atomic.Int64 // the number of unfinished runs in the current phase
}

func (s *sweep) run(ctx context.Context) (_ *Report, err error) {
	if err := s.scenario.validate(); err != nil {
		return nil, err
	}
	s.scenario = s.scenario.withDefaults()
	if s.ignore, err = compare.ParseIgnoreList(s.scenario.Ignore); err != nil {
		return nil, err
	}
	if e := s.scenario.External; e != nil && len(e.Hosts) > 0 {
		if s.certificate, err = external.NewCertificate(e.Hosts); err != nil {
			return nil, fmt.Errorf("external.hosts: make a certificate: %w", err)
		}
		defer os.Remove(s.certificate.File)
	}
	s.progress = log.New(cmp.Or(s.options.Progress, io.Discard), "", 0)
	defer progress.Start(func() {
		if left := s.runsLeft.Load(); left > 0 {
			s.progress.Printf("  runs left: %d", left)
		}
	})()

	if s.scenario.Upgrade != nil && s.isSelected(upgradeRunName) {
		err = s.sweepUpgrade(ctx)
	} else if s.isOnlyUpgrade {
		return nil, errors.New("the scenario has no upgrade")
	}
	if err == nil && !s.isOnlyUpgrade {
		err = s.sweepFaults(ctx)
	}
	if len(s.runs) == 0 {
		return nil, err
	}
	_, s.isFakeBroken = errors.AsType[external.Error](err)
	return reporter{&s.sweepResults, s.options}.report(err != nil), err
}

// inParallel calls work for each index from 0 to n-1, with at most Scenario.Parallel concurrent
// calls. The first error cancels all other calls and is returned.
func (s *sweep) inParallel(ctx context.Context, n int, work func(context.Context, int) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	s.runsLeft.Store(int64(n))
	workqueue.ParallelizeUntil(ctx, s.scenario.Parallel, n, func(i int) {
		defer s.runsLeft.Add(-1)
		if err := work(ctx, i); err != nil {
			cancel(err)
		}
	})
	return context.Cause(ctx)
}
