package hub

import (
	"cmp"
	"fmt"
	"slices"
	"sync/atomic"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/engine/session"
	"github.com/sluice-relay/sluice/internal/aep/entry"
	"github.com/sluice-relay/sluice/internal/aep/summary"
	"github.com/sluice-relay/sluice/internal/aep/usage"
	"github.com/sluice-relay/sluice/internal/auth"
)

// Fleet is the state that one fleet shares with no other. It is created on first
// use and lasts until it is erased or retired. Any goroutine.
type Fleet struct {
	// Immutable after construction.
	Name      string
	Key       entry.FleetKey
	Buffers   *session.Buffers
	Summaries *summary.Table
	Usage     *usage.FleetTotals
	Kept      Allowance // for filters, subscriptions, hellos and unread replies (R1833)
	Claimed   Allowance // for claims (R1835)
	auth      *auth.Auth

	Claims  Claims
	Holds   Claims // holders' claims on their exclusive sessions, even if suspended; lock Claims first
	Sockets Registry
	opening opening
	IDs     ReportedIDs
	held    heldCounts
	lines   retentionLines

	// Atomic. A connection counts in the fleet that its grant publishes to.
	PageBytes     atomic.Int64  // of the history, which its readers have yet to read
	Streams       atomic.Int64  // live SSE streams
	Subscriptions atomic.Int64  // of WebSockets
	Open          atomic.Int64  // WebSockets
	Paced         atomic.Bool   // its publishers wait for subscribers that have fallen behind
	conflictAt    atomic.Uint64 // a stream.Pos: the last event that was not buffered because it reused an id
	placed        atomic.Bool   // it counts towards max_fleets
	use           atomic.Int32  // see NoteUse
	erased        atomic.Bool
	firstStored   atomic.Int64 // see FirstStored

	// Limits on the growth of the fleet's state under a memory limit; see holdLargest.
	totalsBound, summariesBound stateBound
	maxGrowthBytes              atomic.Int64 // by one batch; 0 while there is room
	sparedBytes                 int64        // of buffers that trimSessions had to leave; owned by FitMemory
}

// All returns the fleets, oldest first: shared, immutable.
func (h *Hub) All() []*Fleet {
	if list := h.list.Load(); list != nil {
		return *list
	}
	return nil
}

// Find returns nil if the fleet does not exist.
func (h *Hub) Find(name string) *Fleet {
	v, _ := h.byName.Load(name)
	f, _ := v.(*Fleet)
	return f
}

// addLocked creates a fleet. It adds the fleet to the list of all fleets before publishers can
// find it by name, so that a reader of all fleets misses none that has events.
func (h *Hub) addLocked(name string, buffers *session.Buffers) *Fleet {
	f := h.newFleetLocked(name, h.remainsLocked(name), buffers)
	delete(h.retired, name)
	list := append(h.All(), f)
	h.list.Store(&list)
	h.byName.Store(name, f)
	return f
}

// newFleetLocked returns a Fleet that the caller must list. It takes over what is left of a
// retired fleet of that name.
func (h *Hub) newFleetLocked(name string, left remains, buffers *session.Buffers) *Fleet {
	f := &Fleet{Name: name, Key: left.key, Buffers: buffers, auth: h.Auth}
	f.firstStored.Store(left.firstStored)
	buffers.NoteLoss(left.lossAt)
	f.Kept, f.Claimed = Allowance{h.kept.Account(name)}, Allowance{h.claimed.Account(name)}
	f.Usage = h.Usage.Of(name)
	f.lines.init()
	buffers.ExpectSkips(func(session string) bool { return summary.OriginOf(session).SkipsSeq() })
	f.Summaries = h.Summaries.NewTable(f.shownName(), func(shareBytes int64) { h.warnOfForgottenQuestions(f, shareBytes) })
	buffers.Protect(f.Summaries.IsConnected)
	buffers.SetApart(aep.IsKeptSession) // thousands of questions would leave no buffer to the other sessions
	return f
}

// unlistLocked undoes addLocked.
func (h *Hub) unlistLocked(f *Fleet) {
	h.byName.Delete(f.Name)
	others := slices.DeleteFunc(slices.Clone(h.All()), func(other *Fleet) bool { return other == f })
	h.list.Store(&others)
}

// shownName returns the name that lists show: none for the default fleet.
func (f *Fleet) shownName() string {
	if f.Name == auth.DefaultFleet {
		return ""
	}
	return f.Name
}

// Fleet returns the named fleet, creating it if necessary. The error is a
// message for the client. Any goroutine.
func (h *Hub) Fleet(name string) (*Fleet, error) {
	if f := h.Find(name); f != nil && f.placed.Load() && f.NoteUse() {
		return f, nil
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	f := h.Find(name)
	if f != nil && f.NoteUse() && f.placed.Load() {
		return f, nil
	}
	if most := h.Auth.MaxFleets(); h.placesTaken(name) >= most {
		h.placesRefused.Add(1)
		return nil, fmt.Errorf("relay would hold more than %d fleets (max_fleets in SLUICE_ACCESS)", most)
	}
	if f == nil {
		f = h.addLocked(name, h.buffersFor(name))
	}
	f.TakePlace()
	return f, nil
}

// TakePlace makes the fleet count towards max_fleets from now on, even if that limit is
// already reached.
func (f *Fleet) TakePlace() {
	if !f.placed.Load() { // loops read this cache line
		f.auth.CountFleet(f.Name)
		f.placed.Store(true)
	}
}

// StoredFleet returns the named fleet, creating it if necessary, for a name that comes from
// the history or from another node. Unlike Fleet, it ignores max_fleets, and the fleet does
// not count towards that limit, because the history also names fleets that are long gone.
// Nor does the call count as a use of the fleet (R4506).
func (h *Hub) StoredFleet(name string) *Fleet {
	if f := h.Find(name); f != nil && f.noteLookup() {
		return f
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if f := h.Find(name); f != nil && f.noteLookup() {
		return f
	}
	return h.addLocked(name, h.buffersFor(name))
}

// placesTaken returns how many of the max_fleets slots are unavailable to a new fleet of that
// name. Slots in use always count. For a name that is not in the access file, so do the slots
// reserved for the fleets in that file, so that fleets created by signed tokens cannot use
// those up.
func (h *Hub) placesTaken(name string) int {
	taken := h.Auth.NamedFleets()
	if taken[name] {
		clear(taken)
	}
	for _, f := range h.All() {
		if f.placed.Load() {
			taken[f.Name] = true
		}
	}
	return len(taken)
}

// buffersFor returns the buffers of a new fleet, with the default bounds except
// where the access file sets others.
func (h *Hub) buffersFor(name string) *session.Buffers {
	if name == auth.DefaultFleet && h.Auth.FleetLimits(name).BufferLimits == (auth.BufferLimits{}) {
		return h.Buffers
	}
	return session.New(h.boundsOf(name), h.Events)
}

func (h *Hub) boundsOf(name string) session.Config {
	limits, cfg := h.Auth.FleetLimits(name), h.Buffers.Config()
	cfg.EventsPerSession = cmp.Or(limits.BufferEvents, cfg.EventsPerSession)
	cfg.Sessions = cmp.Or(limits.MaxSessions, cfg.Sessions)
	// Derive the fleet's default buffer size from the size that was wanted before the process's
	// memory limit lowered it to cfg.Bytes. That limit applies to all fleets' buffers together,
	// so it only caps the result and must not also scale down each fleet's part (R2793).
	byDefault := min(auth.DefaultBufferBytes(name, cmp.Or(h.WantedBufferBytes, cfg.Bytes)), cfg.Bytes)
	cfg.Bytes = cmp.Or(limits.BufferBytes, byDefault)
	return cfg
}

// FleetsOf returns the existing fleets that g sees, oldest first: shared,
// immutable. Any goroutine.
func (h *Hub) FleetsOf(g *auth.Grant) []*Fleet {
	if g.AllFleets {
		return h.All()
	}
	if f := h.Find(g.Fleet); f != nil {
		return []*Fleet{f}
	}
	return nil
}

// Knows reports whether the fleet has a summary or a buffer of a session.
func (f *Fleet) Knows(name string) bool {
	_, ok := f.Summaries.ExtentOf(name)
	return ok || f.Buffers.Knows(name)
}
