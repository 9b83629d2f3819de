package devicestore

import (
	"maps"
	"slices"
)

// model is the store as one would write it without a database: it knows the
// rules and no tables.
type model struct {
	rows     map[string]modelRow
	outbox   map[string]modelRow // by id
	relays   map[int64]*modelRelay
	seen     map[string]bool
	deferred map[string]modelRow
	clock    string
}

type modelRow struct {
	id, hlc, data string // data "" is a tombstone
	plain         string // of one deferred
	schema        int    // of one deferred, 0 for one of the future
}

type modelRelay struct {
	cursor     string
	generation int64
	acks       int64
	queued     map[string]*modelEntry
	withheld   int64
	streams    map[string]bool
}

type modelEntry struct {
	ack   int64
	tries int
}

func (m *model) write(id, hlc, data string) {
	m.replace(modelRow{id: id, hlc: hlc, data: data}, true, 0)
	m.clock = hlc
	for _, r := range m.relays {
		r.queued[hlc] = &modelEntry{}
		m.outbox[hlc] = modelRow{id: id, hlc: hlc, data: data}
	}
}

// replace puts a row in the place of another, and updates the queue entries of the
// old row.
func (m *model) replace(row modelRow, local bool, from int64) {
	old, was := m.rows[row.id]
	m.rows[row.id] = row
	for id, r := range m.relays {
		if !was {
			delete(r.streams, "s"+row.id)
			continue
		}
		_, written := m.outbox[old.hlc]
		if r.queued[old.hlc] == nil || written {
			continue
		}
		delete(r.queued, old.hlc)
		if !local && id != from && r.queued[row.hlc] == nil {
			r.queued[row.hlc] = &modelEntry{}
			if from == 0 {
				r.queued[row.hlc].tries = resend
			}
		}
	}
}

func (m *model) apply(row modelRow, from int64) (applied bool) {
	if applied = row.hlc > m.rows[row.id].hlc; applied {
		m.replace(row, false, from)
	}
	return applied
}

// newest reports whether hlc is a row or a carried event that nothing replaces.
func (m *model) newest(hlc string) bool {
	e := m.outbox[hlc]
	kept := e.plain != ""
	for _, row := range m.rows {
		if row.hlc == hlc {
			e, kept = row, true
		}
	}
	newer := func(o modelRow) bool { return o.id == e.id && o.hlc > hlc }
	return kept && !newer(m.rows[e.id]) && !slices.ContainsFunc(slices.Collect(maps.Values(m.deferred)), newer)
}

func (m *model) settle(r *modelRelay, hlc string) {
	delete(r.queued, hlc)
	for _, other := range m.relays {
		if other.queued[hlc] != nil {
			return
		}
	}
	delete(m.outbox, hlc)
}

func (m *model) seed(r *modelRelay) {
	for hlc, e := range m.deferred {
		if hlc <= m.rows[e.id].hlc {
			continue
		}
		if _, there := m.outbox[hlc]; !there {
			m.outbox[hlc] = modelRow{id: e.id, hlc: hlc, data: e.plain, plain: e.plain}
		}
		r.queued[hlc] = &modelEntry{}
	}
	for _, row := range m.rows {
		if r.queued[row.hlc] == nil {
			r.queued[row.hlc] = &modelEntry{}
		}
	}
}

func (m *model) forget(r *modelRelay) {
	for hlc := range r.queued {
		if _, written := m.outbox[hlc]; !written {
			delete(r.queued, hlc)
		} else {
			r.queued[hlc] = &modelEntry{}
		}
	}
	r.generation++
	r.cursor = ""
	m.seed(r)
}

func (m *model) drop(r *modelRelay) {
	for _, hlc := range slices.Collect(maps.Keys(r.queued)) {
		m.settle(r, hlc)
	}
}
