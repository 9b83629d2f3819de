package derived

import (
	"slices"
	"time"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/hub"
	"github.com/sluice-relay/sluice/internal/aep/summary"
)

// ApplyErasures drops from memory each fleet whose erasure the journal has learned of since the
// last call (DERIVED-7). For disconnect, see [hub.Hub.EraseFleet].
func (d *State) ApplyErasures(disconnect func(*hub.Fleet)) {
	d.erasedMu.Lock()
	defer d.erasedMu.Unlock()
	known := d.journal.Erasures()
	for name, e := range known {
		if e.Is(d.erased[name]) {
			continue
		}
		d.hub.EraseFleet(name, time.UnixMilli(e.Millis), disconnect)
		delete(d.dropped, name)
		delete(d.adopted, name)
	}
	for name := range d.erased {
		if _, isKept := known[name]; !isKept { // the file was restored from a backup that has the fleet
			d.hub.Auth.NoteErasure(name, time.Time{})
		}
	}
	d.erased = known
}

// IsErased reports whether a record's fleet was erased after it.
func (d *State) IsErased(r *history.Record) bool { return d.erased.Hide(r) }

// concernsErased reports whether a loss has taken only events of a fleet that was erased since.
func (d *State) concernsErased(l Loss) bool {
	return l.Cause != NotRefilled && d.erased[l.Fleet].Covers(l.Through)
}

// openErasures applies the erasures of fleets that are known at the start of a recovery, and
// removes the erased fleets' items from start.Items.
//
// It returns the erasures that the checkpoint lacks, and the fleets that are incomplete as a
// result. That happens if the checkpoint was saved after an erasure by a relay that did not know
// of it: the removed summaries may then include events of the new fleet of that name.
func (d *State) openErasures(start *history.Start) (unknown history.Erasures, incomplete map[string]bool) {
	d.journal.AddErasures(d.view.erasures)
	d.ApplyErasures(func(*hub.Fleet) {}) // the reset has ended all peers
	if len(d.erased) == 0 {
		return nil, nil
	}
	unknown = d.erased.After(history.ErasuresIn(start.Items...))
	if start.Mark != nil { // without a mark, salvaged state is that of the mark that was tried last
		d.outdated = map[string]bool{}
		for name, e := range d.erased {
			if _, isUnknown := unknown[name]; isUnknown || e.Covers(start.Mark.Placed) {
				d.outdated[name] = true
			}
		}
	}
	if len(unknown) == 0 { // saves the copy below
		return nil, nil
	}
	incomplete = map[string]bool{}
	start.Items = slices.DeleteFunc(slices.Clone(start.Items), func(it history.Item) bool {
		e, isUnknown := unknown[it.Fleet]
		if isUnknown && it.Kind == history.ItemSummary && start.Mark != nil && !e.Covers(start.Mark.Placed) {
			incomplete[it.Fleet] = true
		}
		return isUnknown
	})
	return unknown, incomplete
}

// HasSummaryUpTo reports whether a fleet has a summary that was last written up to a time in
// Unix milliseconds. Any goroutine may call it. It blocks.
func (d *State) HasSummaryUpTo(f *hub.Fleet, millis int64) (found bool, err error) {
	// A summary that is evicted from memory first joins a list of items that wait to be saved, and
	// then moves to the catalog on disk. Searching in the same order cannot miss one that moves
	// meanwhile.
	f.Summaries.Each(&aep.Filter{}, false, func(w summary.LastWrite) { found = found || w.Millis <= millis })
	isOld := func(it history.Item) bool { return it.Millis <= millis }
	if found || slices.ContainsFunc(f.Summaries.Spilled(), isOld) {
		return true, nil
	}
	catalog := d.catalog.Load()
	if catalog == nil {
		return false, nil
	}
	for class := range uint8(history.Classes) {
		oldest, err := (*catalog).Oldest(f.Name, class, history.Cursor{}, catalogPage)
		if err != nil || slices.ContainsFunc(oldest, isOld) {
			return err == nil, err
		}
	}
	return false, nil
}
