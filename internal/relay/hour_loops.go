package relay

import (
	"context"
	"net/netip"
	"sync/atomic"
	"time"

	"github.com/sluice-relay/sluice/engine/netloop"
	"github.com/sluice-relay/sluice/engine/serve"
)

// loopPatience is how long a sample waits for all loops together.
const loopPatience = 200 * time.Millisecond

// lagReading sums up one surface's consumers that are behind.
type lagReading struct {
	count, events int64
	worst         laggard
}

// laggard is a copy of what identifies a consumer, for use off its loop.
type laggard struct {
	serve.Identity
	remote      netip.AddrPort
	client      netip.Addr // differs from remote behind a trusted proxy
	queuedBytes int64
}

func readLag(l serve.Laggards) lagReading {
	r := lagReading{count: int64(l.Count), events: l.Events}
	if p := l.Worst; p != nil && !p.Gone() {
		r.worst = laggard{remote: p.RemoteAddr(), client: p.ClientAddr(), queuedBytes: p.QueuedBytes()}
		if h, ok := p.Member().Owner().(serve.IdentityHandler); ok {
			r.worst.Identity = h.Identity()
		}
	}
	return r
}

// add merges o, and takes its consumer if worse is set.
func (l *lagReading) add(o *lagReading, worse bool) {
	if worse {
		l.worst = o.worst
	}
	l.count, l.events = l.count+o.count, max(l.events, o.events)
}

// loopReading is one loop's part of a sample, or the sum of all.
type loopReading struct {
	netloop.Usage
	at                       time.Time
	events                   int64 // see netloop.Server.Events
	deliveries, frames, shed int64 // frames are the firehose's deliveries
	delay                    time.Duration
	aep, aepws, firehose     lagReading
}

func (l *loopReading) add(o *loopReading) {
	l.SentBytes += o.SentBytes
	l.deliveries += o.deliveries
	l.frames += o.frames
	l.shed += o.shed
	l.delay = max(l.delay, o.delay)
	l.aep.add(&o.aep, o.aep.worst.queuedBytes > l.aep.worst.queuedBytes)
	l.aepws.add(&o.aepws, o.aepws.events > l.aepws.events)
	l.firehose.add(&o.firehose, o.firehose.events > l.firehose.events)
}

// loopProbe reads one loop for the sampler. An idle loop is not woken, and a
// stuck one has only one request waiting.
type loopProbe struct {
	r      *Relay
	w      *serve.Worker
	wanted atomic.Bool
	answer chan loopReading

	// Owned by the sampler.
	askedAt time.Time // zero unless an answer is due
	last    loopReading
	busy    float64 // share of the time before last.at
}

func (r *Relay) newLoopProbe(w *serve.Worker) *loopProbe {
	p := &loopProbe{r: r, w: w, answer: make(chan loopReading, 1)}
	w.Loop().AddDrainer(p)
	return p
}

// Drain implements loop.Drainer. As the last one, it sees all of a turn's work.
func (p *loopProbe) Drain(time.Time) (more bool) {
	if !p.wanted.Load() {
		return false
	}
	r, id, set := p.r, p.w.Loop().ID, p.w.Set()
	stats := set.Stats()
	l := loopReading{
		Usage: r.server.Usage(id), at: time.Now(), events: r.server.Events(id),
		deliveries: stats.Deliveries, shed: stats.Shed, delay: set.TakeLongestDelay(),
		aep: readLag(p.w.Laggards()),
	}
	if r.aepws != nil {
		l.aepws = readLag(r.aepws.surface.Laggards(id))
	}
	if r.firehose != nil {
		frames, lag := r.firehose.surface.Load(id)
		l.frames, l.firehose = frames, readLag(lag)
	}
	p.wanted.Store(false)
	p.answer <- l // never blocks: there is one request at a time
	return false
}

// ask requests a reading, unless the last one still holds.
func (p *loopProbe) ask(now time.Time) {
	p.last.delay, p.busy = 0, 0
	if len(p.answer) > 0 {
		p.accept(<-p.answer) // too late for the previous sample
	}
	switch {
	case !p.askedAt.IsZero():
	case p.r.server.Events(p.w.Loop().ID) == p.last.events && p.last.aep.count == 0:
		p.last.at = now
	default:
		p.askedAt = now
		p.wanted.Store(true)
		p.w.Loop().Ring()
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
func readLoops(probes []*loopProbe, now time.Time) (sum loopReading) {
	for _, p := range probes {
		p.ask(now)
	}
	ctx, cancel := context.WithTimeout(context.Background(), loopPatience)
	defer cancel()
	for _, p := range probes {
		p.await(ctx)
		sum.add(&p.last)
	}
	return sum
}
