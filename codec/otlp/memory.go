package otlp

import (
	"sync"
	"unsafe"
)

// What a Memory is sure to hold (R2333). It holds up to twice as much, and
// less after TrimTo.
const (
	rememberedSpans  = maxRecords // of interest
	rememberedOthers = 1 << 13    // each: other spans, spans that are awaited, and traces
)

// Memory is what earlier exports have shown of their traces (R2330). The zero
// value is empty. Any goroutine may use it, but batches that share a trace must
// take turns, each from Map until Remember.
type Memory struct {
	mu sync.Mutex // nothing is locked under it
	// Guarded by mu. Spans of no interest have their own table, so that a flood
	// of them displaces nothing that counts.
	mapped, others recent[spanID, place]
	awaited        recent[spanID, below]
	traces         recent[[16]byte, trace]
}

func (m *Memory) place(id spanID) (place, bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if p, ok := m.mapped.get(id); ok {
		return p, true
	}
	return m.others.get(id)
}

func (m *Memory) below(id spanID) below {
	m.mu.Lock()
	defer m.mu.Unlock()
	b, _ := m.awaited.get(id)
	return b
}

func (m *Memory) trace(id [16]byte) trace {
	m.mu.Lock()
	defer m.mu.Unlock()
	t, _ := m.traces.get(id)
	return t
}

// Remember adds what Map has decided to its memory. Call it once the events are
// stored: without it, a retry is mapped as if it were the first attempt.
func (b *Batch) Remember() {
	m := b.mapper.memory
	locked := func(change func()) {
		m.mu.Lock()
		defer m.mu.Unlock()
		change()
	}
	for _, n := range b.mapper.order {
		locked(func() {
			m.awaited.delete(n.id)
			if n.outcome != nil {
				m.mapped.put(n.id, n.place, rememberedSpans)
			} else {
				m.others.put(n.id, n.place, rememberedOthers)
			}
		})
	}
	for id, sum := range b.mapper.awaited {
		locked(func() { m.awaited.put(id, sum, rememberedOthers) })
	}
	for id, t := range b.mapper.traces {
		if *t != (trace{}) {
			locked(func() { m.traces.put(id, *t, rememberedOthers) })
		}
	}
}

// Bytes estimates the size of what is remembered.
func (m *Memory) Bytes() int64 {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.bytesLocked()
}

func (m *Memory) bytesLocked() int64 {
	return m.mapped.bytes() + m.others.bytes() + m.awaited.bytes() + m.traces.bytes()
}

// TrimTo forgets the oldest spans and traces until at most that many bytes are left.
func (m *Memory) TrimTo(bytes int64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for m.bytesLocked() > max(bytes, 0) {
		part := float64(max(bytes, 0)) / float64(m.bytesLocked())
		m.mapped.keepLatest(part)
		m.others.keepLatest(part)
		m.awaited.keepLatest(part)
		m.traces.keepLatest(part)
	}
}

func (p place) referredBytes() int {
	n := len(p.named)
	if o := p.outcome; o != nil {
		n += int(unsafe.Sizeof(*o)) + len(o.session) + len(o.run)
	}
	return n
}

func (below) referredBytes() int { return 0 }

func (t trace) referredBytes() int {
	n := len(t.session) + len(t.standIn.agent)
	if o := t.standIn.origin; o != nil {
		n += int(unsafe.Sizeof(*o)) + len(o.service) + len(o.project) + len(o.host) + len(o.person)
	}
	return n
}
