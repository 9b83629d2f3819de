package client

import "hash/maphash"

// memory holds a value for each of the latest events, by source and id. It keeps a
// hash in their place, because they may have any length.
type memory[V any] struct {
	limit  int
	values map[uint64]V
	order  []uint64 // the oldest first
}

var memorySeed = maphash.MakeSeed()

// remember returns the event's value if it has one, and otherwise stores v.
func (m *memory[V]) remember(e *Event, v V) (_ V, known bool) {
	if old, known := m.find(e); known {
		return old, true
	}
	if m.values == nil {
		m.values = map[uint64]V{}
	}
	if len(m.order) == m.limit {
		delete(m.values, m.order[0])
		m.order = m.order[1:]
	}
	key := keyOf(e)
	m.values[key] = v
	m.order = append(m.order, key)
	return v, false
}

func (m *memory[V]) find(e *Event) (v V, known bool) {
	v, known = m.values[keyOf(e)]
	return v, known
}

func keyOf(e *Event) uint64 {
	var h maphash.Hash
	h.SetSeed(memorySeed)
	maphash.WriteComparable(&h, len(e.Source))
	h.WriteString(e.Source)
	h.WriteString(e.ID)
	return h.Sum64()
}
