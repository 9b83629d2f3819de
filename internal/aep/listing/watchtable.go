package listing

import (
	"hash/maphash"

	"github.com/sluice-relay/sluice/engine/fanout"
	"github.com/sluice-relay/sluice/engine/stream"
	"github.com/sluice-relay/sluice/internal/aep/entry"
	"github.com/sluice-relay/sluice/internal/aep/hub"
)

// rowTable holds one fleet's rows as they were last appended to the in-memory log. Owned by
// the goroutine that runs Watches.serveWatches.
type rowTable struct {
	fleet *hub.Fleet
	backlog

	rows    map[string]sentRow
	entries fanout.Table // of rows, for snapshots; they are not in the log
	text    []byte       // scratch
}

type sentRow struct {
	*FleetRow
	texts [len(entry.Ceilings)]uint64 // hashes of the row's text at each ceiling
}

// update applies the changes of some sessions, and appends their entries.
func (t *rowTable) update(list []*stream.Entry, s *Watches, names []string, urgent bool) []*stream.Entry {
	for _, name := range names {
		if r, ok := s.RowOf(t.fleet, name); ok {
			list = t.put(list, r, urgent)
		} else {
			list = t.remove(list, name, urgent)
		}
	}
	return list
}

// allNames returns the sessions that have a row now, or have one in the table.
func (t *rowTable) allNames() []string {
	names := t.fleet.Summaries.RowNames()
	listed := make(map[string]bool, len(names))
	for _, name := range names {
		listed[name] = true
	}
	for name := range t.rows {
		if !listed[name] {
			names = append(names, name)
		}
	}
	return names
}

func (t *rowTable) put(list []*stream.Entry, next FleetRow, urgent bool) []*stream.Entry {
	from := t.rows[next.Session]
	if from.FleetRow != nil && *from.FleetRow == next {
		return list
	}
	to := sentRow{FleetRow: new(next)}
	change := &rowChange{from: from.FleetRow, to: to.FleetRow}
	for level := len(entry.Ceilings) - 1; level >= 0; level-- { // asReceived last
		t.text = to.AppendFrame(t.text[:0], entry.Ceilings[level])
		to.texts[level] = maphash.Bytes(rowSeeds[0], t.text)
		if to.texts[level] == from.texts[level] {
			change.same |= 1 << level
		}
	}
	frame := entry.TextFrame(t.text)
	moved := from.FleetRow == nil || !from.SelectedAs(&to.Row)
	t.rows[to.Session] = to
	t.entries.Put(to.Session, stream.NewEntry(&rowChange{to: to.FleetRow}, frame), !moved)
	if from.FleetRow == nil {
		return append(list, change.entry(frame, urgent || to.Waits()))
	}
	urgent = urgent || !from.AsksAs(&to.Row)
	if moved {
		removal := &rowChange{from: from.FleetRow, to: to.FleetRow, removal: true}
		list = append(list, removal.entry(entry.TextFrame(to.RemovalText()), urgent))
	}
	if moved || from.texts != to.texts {
		list = append(list, change.entry(frame, urgent))
	}
	return list
}

func (t *rowTable) remove(list []*stream.Entry, name string, urgent bool) []*stream.Entry {
	from := t.rows[name].FleetRow
	if from == nil {
		return list
	}
	delete(t.rows, name)
	t.entries.Delete(name)
	return append(list, (&rowChange{from: from, removal: true}).entry(entry.TextFrame(from.RemovalText()), urgent || from.Waits()))
}
