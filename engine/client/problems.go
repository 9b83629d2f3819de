package client

import (
	"log/slog"
	"runtime/debug"
	"sync"
	"time"

	"github.com/sluice-relay/sluice/engine/client/transport"
)

// maxWaitingProblems is enough for the refusal of all events under way.
const maxWaitingProblems = transport.MaxUnconfirmed * transport.MaxBatch

// problems calls Options.OnProblem, in order, without making the reporter wait.
type problems struct {
	// Immutable after construction.
	callback func(error)

	// Guarded by mu.
	mu      sync.Mutex
	waiting []error
	drained chan struct{} // nil unless drain is running
}

func logProblem(err error) { slog.Warn(err.Error()) }

// report logs a problem if too many wait for the callback.
func (p *problems) report(err error) {
	if !p.add(err) {
		logProblem(err)
	}
}

// finish gives the callback a moment, because the program may be about to exit.
// The wait is short because the callback itself may be the caller.
func (p *problems) finish() {
	p.mu.Lock()
	drained := p.drained
	p.mu.Unlock()
	if drained == nil {
		return
	}
	select {
	case <-drained:
	case <-time.After(time.Second):
	}
}

func (p *problems) add(err error) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.waiting) == maxWaitingProblems {
		return false
	}
	p.waiting = append(p.waiting, err)
	if p.drained == nil {
		p.drained = make(chan struct{})
		go p.drain()
	}
	return true
}

func (p *problems) drain() {
	p.mu.Lock()
	for len(p.waiting) > 0 {
		err := p.waiting[0]
		p.waiting = p.waiting[1:]
		p.mu.Unlock()
		p.call(err)
		p.mu.Lock()
	}
	close(p.drained)
	p.waiting, p.drained = nil, nil
	p.mu.Unlock()
}

func (p *problems) call(err error) {
	defer func() {
		if cause := recover(); cause != nil {
			slog.Error("sluice: OnProblem has failed", "panic", cause, "problem", err, "stack", string(debug.Stack()))
		}
	}()
	p.callback(err)
}
