package serve

import "github.com/sluice-relay/sluice/engine/fanout"

// Laggards sums up peers that are behind. The zero value is empty. Loop only.
type Laggards struct {
	Count  int
	Events int64 // the highest lag
	Worst  *Peer // nil if none has a backlog
}

// Add counts a peer that is behind by a number of events.
func (l *Laggards) Add(p *Peer, events int64) {
	l.Count++
	if events > l.Events {
		l.Events, l.Worst = events, p
	}
}

// Laggards returns the members of the worker's Set that are behind. Worst is the
// one with the most queued bytes. It visits no other connections. Loop only.
func (w *Worker) Laggards() Laggards {
	b := w.set.Backlog()
	l := Laggards{Count: b.Members, Events: b.LagEvents}
	if b.Largest != nil {
		l.Worst = b.Largest.Sink().(*connSink).peer
	}
	return l
}

// Describe returns the worst peer, if there is one.
func (l *Laggards) Describe() (c Consumer, ok bool) {
	if l.Worst == nil || l.Worst.gone {
		return c, false
	}
	return l.Worst.c.consumer(fanout.State{QueuedBytes: l.Worst.QueuedBytes(), LagEvents: l.Events}), true
}
