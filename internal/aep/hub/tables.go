package hub

import (
	"time"

	"github.com/sluice-relay/sluice/internal/auth"
	"github.com/sluice-relay/sluice/internal/lib/limit"
)

// Table describes per-fleet data that the relay may drop when memory is short, such as a cache
// or an index. All data that outlasts a request and is limited only per fleet must either be a
// Table or be counted in holdLargest. Otherwise a large number of fleets could exhaust the
// memory even on an idle relay.
type Table struct {
	// Name and Effect tell the operator what was forgotten, and what may follow from that.
	Name, Effect string
	// Bytes estimates a fleet's part. It is called often, so it must be cheap.
	Bytes func(f *Fleet) int64
	// TrimTo forgets until at most that many bytes are left, as far as it can.
	TrimTo func(f *Fleet, bytes int64)

	lines limit.Log
}

// AddTable has FitMemory bound a table. Call it before serving.
func (h *Hub) AddTable(t *Table) {
	t.lines = limit.Log{Count: 1, Interval: time.Minute}
	h.tables = append(h.tables, t)
}

func (h *Hub) addOwnTables() {
	h.AddTable(&Table{
		Name: "ids", Effect: "a late retry of an OpenTelemetry export counts again",
		Bytes:  func(f *Fleet) int64 { return f.IDs.bytes() },
		TrimTo: func(f *Fleet, bytes int64) { f.IDs.trimTo(bytes) },
	})
	h.AddTable(&Table{
		Name: "sessions", Effect: "fewer sessions can be replayed, as with a lower max_sessions",
		Bytes: func(f *Fleet) int64 {
			if f.Name == auth.DefaultFleet { // there is only one, and AEP_MAX_SESSIONS is meant for it
				return 0
			}
			return f.Buffers.OverheadBytes()
		},
		TrimTo: h.trimSessions,
	})
	h.AddTable(&Table{
		Name: "postings", Effect: "replays with a filter take longer",
		Bytes:  func(f *Fleet) int64 { return f.Buffers.IndexBytes() },
		TrimTo: func(f *Fleet, bytes int64) { f.Buffers.TrimIndexTo(bytes) },
	})
	h.AddTable(&Table{
		Name: "indexes", Effect: "the next list of sessions reads all summaries again",
		Bytes:  func(f *Fleet) int64 { return f.Summaries.IndexBytes() },
		TrimTo: func(f *Fleet, _ int64) { f.Summaries.DropIndexes() },
	})
	h.AddTable(&Table{
		Name: "lookups", Effect: "owners are read from the history again",
		Bytes:  func(f *Fleet) int64 { return f.Summaries.LoadedOwnerBytes() },
		TrimTo: func(f *Fleet, _ int64) { f.Summaries.UnloadOwners(time.Now()) },
	})
}

// trimSessions evicts session buffers until their overhead is at most bytes. It spares sessions
// in which an agent's question awaits an answer, for two reasons. A client whose grant has a
// filter finds its questions in those buffers. And access to a session is decided by its first
// buffered event, so eviction would let in grants with other filters (R3025).
func (h *Hub) trimSessions(f *Fleet, bytes int64) {
	evicted := f.Buffers.TrimOverheadTo(bytes, f.Summaries.HasQuestion)
	h.retention.evicted.Add(int64(evicted))
	f.sparedBytes = max(f.Buffers.OverheadBytes()-bytes, 0)
}

// trimTables keeps the droppable data (caches and indexes; see Table) of all fleets within one
// memory budget, and reports whether it has freed anything. It trims the largest fleets down to
// a common size (R3020). If short is set, the process is short of memory and the budget is cut
// to a quarter.
func (h *Hub) trimTables(short bool) (freed bool) {
	room := h.besideState(h.Memory.Budget)
	if short {
		room = h.Memory.Budget / 4
	}
	fleets := h.All()
	sizes := make([]int64, len(fleets))
	for i, f := range fleets {
		f.sparedBytes = 0
		for _, t := range h.tables {
			sizes[i] += t.Bytes(f)
		}
	}
	level, over := equalShare(sizes, room)
	for i, f := range fleets {
		// Trimming copies the entries that stay, so free an extra quarter to make it rare.
		if over && sizes[i] > level && h.trimTablesOf(f, level/4*3) {
			f.NoteHeld(HeldForTables)
			freed = true
		}
	}
	return freed
}

// trimTablesOf trims a fleet's largest tables down to a common size, so that all its tables
// fit into room.
func (h *Hub) trimTablesOf(f *Fleet, room int64) (freed bool) {
	sizes := make([]int64, len(h.tables))
	for i, t := range h.tables {
		sizes[i] = t.Bytes(f)
	}
	level, over := equalShare(sizes, room)
	for i, t := range h.tables {
		if !over || sizes[i] <= level {
			continue
		}
		t.TrimTo(f, level)
		if t.Bytes(f) >= sizes[i] {
			continue
		}
		freed = true
		if skipped, ok := t.lines.Allow(time.Now()); ok {
			h.Log.Warn("the fleets' tables have used their part of the memory limit, forgetting entries of the largest; raise that limit to keep more",
				"table", t.Name, "effect", t.Effect, "fleet", f.Name, "kept_bytes", level, "lines_left_out", skipped)
		}
	}
	return freed
}
