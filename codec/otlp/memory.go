package otlp

import "sync"

// What a Memory is sure to hold (R2333). It holds up to twice as much.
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

// recent is a map that forgets its older half when the younger is full.
type recent[K comparable, V any] struct{ young, old map[K]V }

func (r *recent[K, V]) get(key K) (V, bool) {
	v, ok := r.young[key]
	if !ok {
		v, ok = r.old[key]
	}
	return v, ok
}

func (r *recent[K, V]) put(key K, v V, half int) {
	_, present := r.young[key]
	if r.young == nil || (!present && len(r.young) >= half) {
		r.old, r.young = r.young, map[K]V{}
	}
	r.young[key] = v
}

func (r *recent[K, V]) delete(key K) {
	delete(r.young, key)
	delete(r.old, key)
}
