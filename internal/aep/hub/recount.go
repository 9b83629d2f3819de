package hub

import (
	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/summary"
)

// Recount adds stored events to the totals of usage, and to nothing else. It has summaries
// of its own. One goroutine at a time.
type Recount struct {
	hub    *Hub
	set    *summary.Set
	fleets map[string]*recounted
}

type recounted struct {
	table *summary.Table
	ids   ReportedIDs
}

// NewRecount returns a recount whose summaries may take as much memory as the hub's.
func (h *Hub) NewRecount() *Recount {
	return &Recount{h, h.Summaries.Scratch(), map[string]*recounted{}}
}

func (r *Recount) of(fleet string) *recounted {
	if r.fleets[fleet] == nil {
		r.fleets[fleet] = &recounted{table: r.set.NewTable(fleet, func(int64) {})}
	}
	return r.fleets[fleet]
}

// Add takes the log's next event. For stamp, see [Hub.Insert].
func (r *Recount) Add(fleet string, ev *aep.Event, after history.Cursor, stamp history.Stamp) {
	f := r.of(fleet)
	w := summary.Write{Event: ev, Stored: summary.PlaceOf(after), Millis: after.Time, Stamp: stamp}
	w.KnownID = summary.OriginOf(ev.Session()).CountsByID() && f.ids.Has(ev.Session(), ev.ID())
	f.ids.Add(ev.Session(), ev.ID())
	r.hub.StoredFleet(fleet).Spend(w, f.table.Add(w))
}

// Delete takes the log's next deletion.
func (r *Recount) Delete(fleet, session string, after history.Cursor) {
	f := r.of(fleet)
	if _, wasRead := f.table.ExtentOf(session); !wasRead {
		r.hub.NoteErased(fleet, after)
	}
	f.table.Delete(session, summary.Place{})
	f.ids.Delete(session)
}

// NoteErased says that a read-back has met the deletion of a session, but none of its events.
func (h *Hub) NoteErased(fleet string, marker history.Cursor) {
	h.Usage.NoteLoss(fleet, marker.Batch, func() int64 { return marker.Time })
}
