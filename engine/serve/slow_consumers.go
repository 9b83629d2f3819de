package serve

// SlowConsumers sums up peers that are behind. The zero value is empty. Loop only.
type SlowConsumers struct {
	Count  int
	Events int64 // the highest lag
	Worst  *Peer // nil if none has a backlog
}

// Add counts a peer that is behind by a number of events.
func (l *SlowConsumers) Add(p *Peer, events int64) {
	l.Count++
	if events > l.Events {
		l.Events, l.Worst = events, p
	}
}

// SlowConsumers returns the members of the worker's Set that are behind. Worst is the
// one with the most queued bytes. It visits no other connections. Loop only.
func (w *Worker) SlowConsumers() SlowConsumers {
	b := w.set.Backlog()
	l := SlowConsumers{Count: b.Members, Events: b.LagEvents}
	if b.Largest != nil {
		l.Worst = b.Largest.Sink().(*connSink).peer
	}
	return l
}
