package monitor

import (
	"context"
	"slices"
	"time"

	"github.com/sluice-relay/sluice/engine/netloop"
	"github.com/sluice-relay/sluice/engine/serve"
	"github.com/sluice-relay/sluice/internal/surface/report"
)

// loopPatience is how long a sample waits for all loops together.
const loopPatience = 200 * time.Millisecond

// loopReading is one loop's part of a sample, or the sum of all.
type loopReading struct {
	netloop.Usage
	at     time.Time
	events int64 // see netloop.Server.Events
	delay  time.Duration
	loads  []report.Load // one for each source
}

// readLoop takes a reading. Loop only.
func (m *Monitor) readLoop(w *serve.Worker) loopReading {
	id := w.Loop().ID
	l := loopReading{
		Usage: m.Server.Usage(id), at: time.Now(), events: m.Server.Events(id),
		delay: w.Set().TakeLongestDelay(), loads: make([]report.Load, len(m.Sources)),
	}
	for i, source := range m.Sources {
		if source.Load != nil {
			l.loads[i] = source.Load(w)
		}
	}
	return l
}

// loopProbe reads one loop for the sampler, which owns it. An idle loop is not
// woken, and a stuck one has only one request waiting.
type loopProbe struct {
	m      *Monitor
	loop   *Loop
	answer chan loopReading

	askedAt time.Time // zero unless an answer is due
	last    loopReading
	busy    float64 // share of the time before last.at
}

func (p *loopProbe) id() int { return p.loop.worker.Loop().ID }

// ask requests a reading, unless the last one still holds. Consumers that are
// behind can fall further behind while their loop sleeps.
func (p *loopProbe) ask(now time.Time) {
	p.last.delay, p.busy = 0, 0
	if len(p.answer) > 0 {
		p.accept(<-p.answer) // too late for the previous sample
	}
	behind := slices.ContainsFunc(p.last.loads, func(l report.Load) bool { return l.Behind > 0 })
	switch {
	case !p.askedAt.IsZero():
	case p.m.Server.Events(p.id()) == p.last.events && !behind:
		p.last.at = now
	case Ask(context.Background(), p.loop, p.answer, p.m.readLoop) == nil:
		p.askedAt = now
	default:
		p.busy = 1 // its mailbox is full
	}
}

func (p *loopProbe) accept(l loopReading) {
	p.busy = max(p.busy, min(float64(l.Busy-p.last.Busy)/float64(l.at.Sub(p.last.at)), 1))
	l.delay = max(l.delay, p.last.delay)
	p.last, p.askedAt = l, time.Time{}
}

// await waits for an answer that is due. A loop that gives none is fully busy.
func (p *loopProbe) await(ctx context.Context) {
	switch {
	case p.askedAt.IsZero():
	case len(p.answer) > 0: // even if another loop has used up the time
		p.accept(<-p.answer)
	default:
		select {
		case l := <-p.answer:
			p.accept(l)
		case <-ctx.Done():
			p.busy = 1
		}
	}
}

// readLoops returns the sum of the loops' newest readings.
func (s *sampler) readLoops() loopReading {
	for _, p := range s.probes {
		p.ask(s.Now)
	}
	ctx, cancel := context.WithTimeout(context.Background(), loopPatience)
	defer cancel()
	sum := loopReading{loads: make([]report.Load, len(s.m.Sources))}
	for _, p := range s.probes {
		p.await(ctx)
		sum.SentBytes += p.last.SentBytes
		sum.delay = max(sum.delay, p.last.delay)
		for i := range p.last.loads {
			sum.loads[i].Add(&p.last.loads[i])
		}
	}
	return sum
}
