package derived

import (
	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/hub"
	"github.com/sluice-relay/sluice/internal/aep/summary"
)

// recount replays stored events into the totals of usage, and changes nothing else. It uses
// temporary session summaries to work out each event's usage, because those loaded from the
// checkpoint would skip the events that they already include. It is not safe for concurrent use.
type recount struct {
	state  *State
	set    *summary.Set
	fleets map[string]*recounted
}

type recounted struct {
	table *summary.Table
	ids   hub.ReportedIDs
}

// newRecount returns a recount whose summaries may take as much memory as the hub's.
func (d *State) newRecount() *recount {
	return &recount{d, d.hub.Summaries.Scratch(), map[string]*recounted{}}
}

func (r *recount) of(fleet string) *recounted {
	if r.fleets[fleet] == nil {
		r.fleets[fleet] = &recounted{table: r.set.NewTable(fleet, func(int64) {})}
	}
	return r.fleets[fleet]
}

// add takes the history's next event. For stamp, see [hub.Hub.Insert].
func (r *recount) add(fleet string, ev *aep.Event, after history.Cursor, stamp history.Stamp) {
	f := r.of(fleet)
	w := summary.Write{Event: ev, Stored: summary.PlaceOf(after), Millis: after.Time, Stamp: stamp}
	w.KnownID = summary.OriginOf(ev.Session()).CountsByID() && f.ids.Has(ev.Session(), ev.ID())
	f.ids.Add(ev.Session(), ev.ID())
	r.state.hub.StoredFleet(fleet).Spend(w, f.table.Add(w))
}

// delete takes the history's next deletion.
func (r *recount) delete(fleet, session string, after history.Cursor) {
	f := r.of(fleet)
	if _, wasRead := f.table.ExtentOf(session); !wasRead {
		r.state.Lose(Loss{Cause: ErasedUnread, Fleet: fleet, Through: after})
	}
	f.table.Delete(session, summary.Place{})
	f.ids.Delete(session)
}
