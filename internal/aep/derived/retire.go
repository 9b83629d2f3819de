package derived

import (
	"time"

	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/hub"
	"github.com/sluice-relay/sluice/internal/aep/summary"
	"github.com/sluice-relay/sluice/internal/lib/fields"
)

// This file retires the fleets that have departed (R4506), and keeps a start from bringing them
// back (R4509). See also hub/retire.go.

// retireFleets retires the fleets that nobody has used for the history's maximum age, if it has
// one, and whose summaries have expired. It reports whether a save is due.
func (d *State) retireFleets(now time.Time) (due bool, _ error) {
	if d.log.MaxAge == 0 {
		return false, nil
	}
	// A stalled journal may still hold events of a fleet, which an erasure must be able to fail.
	quiet := d.log.MaxAge + d.journal.Stats().StalledFor
	for _, departed := range d.hub.Survey(now, quiet) {
		hadPlace := d.hub.HasPlaceOrSeries(departed.Name)
		if f := departed.Fleet; f != nil {
			if isLeft, err := d.hasSessionsLeft(f, now); err != nil {
				return due, err
			} else if isLeft {
				continue
			}
			f.Usage.ClosePastDay(now)
			if !hadPlace && f.IDs.IsEmpty() && !d.hub.NeedsOnlyName(f) {
				continue // it is retired already, or was only loaded
			}
		}
		isRetired, needsSave := d.retire(departed)
		due = due || needsSave
		if isRetired {
			d.journal.ForgetReaders(departed.Name)
		}
		if isRetired && hadPlace {
			d.hub.Log.Info("fleet retired", "fleet", departed.Name, "unused_for", d.log.MaxAge)
		}
	}
	return due, nil
}

// retire keeps out the sink and the bucket, which add to a Fleet some time after they have
// looked it up.
func (d *State) retire(departed hub.Departed) (isRetired, needsSave bool) {
	d.applying.Lock()
	defer d.applying.Unlock()
	d.erasedMu.Lock()
	defer d.erasedMu.Unlock()
	if f := departed.Fleet; f != nil && f.IsUnused() {
		// The checkpoint must lose the ids first, or a later Fleet would load them as its own.
		f.IDs.Expire()
		if !f.IDs.IsEmpty() {
			return false, true
		}
	}
	return d.hub.Retire(departed), false
}

// hasSessionsLeft reports whether a fleet has a buffer, a summary or a claim, or has recently
// lost a summary.
func (d *State) hasSessionsLeft(f *hub.Fleet, now time.Time) (bool, error) {
	if f.Buffers.Sessions() > 0 || !f.Summaries.IsSpent(d.expiredBefore(now)) {
		return true, nil
	}
	if !f.Summaries.HasCataloged() {
		return false, nil
	}
	return d.isInCatalog(f.Name)
}

// expiredBefore returns the Unix milliseconds before which events have expired.
func (d *State) expiredBefore(now time.Time) int64 { return now.Add(-d.log.MaxAge).UnixMilli() }

// isInCatalog reports whether the catalog, if there is one, has a summary of a fleet.
func (d *State) isInCatalog(fleet string) (bool, error) {
	catalog := d.catalog.Load()
	if catalog == nil {
		return false, nil
	}
	for class := range uint8(history.Classes) {
		if items, err := (*catalog).Oldest(fleet, class, history.Cursor{}, 1); err != nil || len(items) > 0 {
			return true, err
		}
	}
	return false, nil
}

// addFleetsOfMark creates the fleets in a checkpoint's mark that have anything to load. Of the
// others, the hub gets only the names.
func (d *State) addFleetsOfMark(state []byte, items []history.Item) error {
	var names []string
	tables := map[string]*summary.Table{}
	describe := func(c *fields.Codec) {
		d.describe(c, nil, map[string]uint64{}, func(name string) *summary.Table {
			if tables[name] == nil {
				names = append(names, name)
				tables[name] = throwawayTable()
			}
			return tables[name]
		})
	}
	if err := fields.Read(state, history.CheckpointVersion, describe); err != nil {
		return err
	}
	needed := d.hub.Auth.NamedFleets()
	for _, it := range items {
		if it.Kind == history.ItemSummary || it.Kind == history.ItemIDs {
			needed[it.Fleet] = true
		}
	}
	before := d.expiredBefore(time.Now())
	for _, name := range names {
		if d.outdated[name] || d.hub.Find(name) != nil {
			continue
		}
		isNeeded := needed[name] || d.log.MaxAge == 0 || !tables[name].IsSpent(before)
		if !isNeeded {
			var err error
			if isNeeded, err = d.isInCatalog(name); err != nil {
				return err
			}
		}
		if isNeeded {
			d.hub.StoredFleet(name)
		} else {
			d.hub.KeepName(name, 0)
		}
	}
	return nil
}

// loseTrimmedOfAbsent is Lose for a fleet that has no Fleet, and creates none unless the totals
// must report the loss. It is only for a start from a checkpoint, whose summaries have their own
// record of what they lack.
func (d *State) loseTrimmedOfAbsent(l Loss) {
	if d.concernsErased(l) {
		return
	}
	d.tellTotals(l)
	if !d.hub.Usage.Release(l.Fleet) {
		d.hub.StoredFleet(l.Fleet)
	}
	d.hub.KeepName(l.Fleet, d.hub.Events.Next())
}

// throwawayTable returns an empty table that belongs to no fleet.
func throwawayTable() *summary.Table { return summary.NewSet().NewTable("", nil) }
