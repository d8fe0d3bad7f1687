package external

import (
	"context"
	"fmt"
	"net"
	"slices"
	"time"

	"github.com/steadwatch/steadwatch/pkg/testing/sweep/internal/compare"
)

// refusalPeriod is how long the repetitions of a throttled call or a failed TCP call fail too. A
// driver repeats a call at once if its connection breaks, which would hide a single failure.
const refusalPeriod = time.Second

// Effect is what a fault does to a call.
type Effect int

// The effects of a fault.
const (
	NoEffect   Effect = iota
	Fail              // The call does not reach the system.
	Throttle          // The call gets status 429, and does not reach the system.
	LoseAnswer        // The system handles the call, but the controller gets no answer.
	StaleReads        // The reads that follow the call do not show its changes at first.
)

// Fault describes the fault of a run, as far as it concerns the external system.
type Fault struct {
	Effect Effect
	// Call is the affected call. It comes from Baseline.
	Call Call
	// Write identifies the change that Call makes. It is zero if Call has changed nothing.
	Write WriteID
	// StaleFor is how long reads stay stale after the first stale answer.
	StaleFor time.Duration
	Baseline Baseline
}

// Controller is a running controller, from its start until its crash.
type Controller struct {
	// Context is canceled when the controller crashes.
	Context context.Context
	// Inject starts the run's fault, which can crash the controller. It returns false if the fault
	// has already been injected, or is no longer wanted.
	Inject func() bool
}

// proxy records the calls of the controller, and decides which call gets the fault. System.mu
// guards its mutable fields.
type proxy struct {
	*System
	fault      Fault
	controller func() (_ Controller, isRunning bool)

	refused      signature // the call whose repetitions fail until refusedUntil
	refusedUntil time.Time
	stale        staleReads
}

// StartProxy forwards the calls from Config.Listen to the system until stop is called. controller
// returns the running controller. certificate is nil unless the proxy also serves as HTTPS_PROXY.
func (s *System) StartProxy(ctx context.Context, f Fault, certificate *Certificate,
	controller func() (_ Controller, isRunning bool)) (stop func(), _ error) {
	listener, err := new(net.ListenConfig).Listen(ctx, "tcp", s.config.Listen)
	if err != nil {
		return nil, fmt.Errorf("external.listen: %w: only the sweep may listen on this port", err)
	}
	p := &proxy{System: s, fault: f, controller: controller, stale: staleReads{duration: f.StaleFor, answers: map[string]answer{}}}
	ctx, cancel := context.WithCancel(ctx)
	if s.client.url.Scheme == "tcp" {
		go p.serveTCP(ctx, listener)
	} else {
		go p.serveHTTP(ctx, listener, certificate)
	}
	return func() {
		cancel()
		_ = listener.Close() // the run is over, so an error has no effect
	}, nil
}

// failRun aborts the run with err, unless err is nil or the proxy has been stopped.
func (p *proxy) failRun(ctx context.Context, err error) {
	if err != nil && ctx.Err() == nil {
		p.run.Fail(err)
	}
}

// noteCall records the start of a call. The caller must call done when the call has ended.
func (p *proxy) noteCall(key string) (done func()) {
	p.openCalls.Add(1)
	requestDone := p.run.NoteRequest(key)
	return func() {
		requestDone()
		p.openCalls.Add(-1)
	}
}

// admit records a call, and reports whether the fault lets it reach the system.
func (p *proxy) admit(controller Controller, c Call) bool {
	if !slices.Contains(p.log.Calls, c) {
		p.log.Calls = append(p.log.Calls, c)
	}
	f := p.fault
	if f.Effect != Fail && f.Effect != Throttle {
		return true
	}
	signature := f.Baseline.signatureOf(c)
	isTarget := signature == f.Baseline.signatureOf(f.Call)
	if f.Write != (WriteID{}) {
		isTarget = c.Step == f.Write.Step && p.log.nextID(f.Write) == f.Write && c.contains(f.Call)
	}
	switch {
	case isTarget && controller.Inject():
		if f.Effect == Throttle || c.IsTCP() {
			p.refused = signature
			p.refusedUntil = time.Now().Add(refusalPeriod)
		}
	case signature.words != p.refused.words || time.Now().After(p.refusedUntil):
		return true
	case f.Effect == Throttle:
		p.run.TraceFailure("the call is repeated before Retry-After has passed, and gets status 429", "")
	default:
		p.run.TraceFailure(c.String()+" is repeated, and fails again", "")
		p.run.NoteChange()
	}
	return false
}

// finish reads the state after the system has handled a call, and attributes the changes to the
// call. isTarget reports whether this is the call that the fault affects.
func (p *proxy) finish(ctx context.Context, c Call) (changes []compare.ItemChange, isTarget bool, _ error) {
	changes, err := p.refresh(ctx)
	if err != nil {
		return nil, false, err
	}
	f := p.fault
	isTarget = f.Write == (WriteID{}) && f.Baseline.signatureOf(c) == f.Baseline.signatureOf(f.Call)
	if len(changes) == 0 {
		return nil, isTarget, nil
	}
	id := p.log.nextID(WriteID{Step: p.run.Step(), Verb: changes[0].Verb, Item: changes[0].Name})
	p.log.writes = append(p.log.writes, write{id, c})
	p.run.RecordWrite(id, changes[0].Paths)
	if c.IsTCP() {
		p.traceChanges(changes, ", by "+c.String())
	} else {
		p.traceChanges(changes, "")
	}
	return changes, isTarget || id == f.Write, nil
}
