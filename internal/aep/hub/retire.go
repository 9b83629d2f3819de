package hub

import (
	"maps"
	"slices"
	"time"

	"github.com/sluice-relay/sluice/engine/stream"
	"github.com/sluice-relay/sluice/internal/aep/entry"
)

// This file retires the fleets that have departed (R4506). Package derived decides when.
//
//	in use --Retire--> an empty Fleet with the totals --Retire--> only its name
//
// A Fleet is never emptied for further use. It leaves the hub with all that it has grown, and a
// new one takes over the totals and the empty buffers. So a retired fleet costs about what it
// costs after a restart.
//
// Retiring must not take a Fleet from somebody who has just looked it up. Each lookup therefore
// marks the Fleet, which costs one atomic load unless it is the first since the last
// survey. A survey clears the mark, and Retire fails if the mark is back (HUB-7).

// maxRetiredNames bounds the fleets of which only the name is left. It equals the bound on
// erased names.
const maxRetiredNames = 100_000

// The values of Fleet.use.
const (
	used     = iota // since the last survey
	lookedUp        // since then, but only for the relay's own work, which does not prolong its life
	unused          // since the last survey
	retired         // it has left the hub; final
)

// remains is what a later Fleet of the same name inherits from a retired one.
type remains struct {
	// key stays the same, because the log may still have the fleet's entries. Readers must get
	// them, and an erasure must find them.
	key         entry.FleetKey
	firstStored int64      // see Fleet.FirstStored
	lossAt      stream.Pos // the buffers lack events before this position; 0 if they lack none
}

// Departed is a fleet that nobody uses.
type Departed struct {
	Name  string
	Fleet *Fleet // nil if it has used only aep-0.1
}

// NoteUse postpones the fleet's retirement. It returns false if that is too late, and f has left
// the hub. Any goroutine.
func (f *Fleet) NoteUse() bool {
	for {
		state := f.use.Load()
		if state == used || state == retired {
			return state == used
		}
		if f.use.CompareAndSwap(state, used) {
			return true
		}
	}
}

// noteLookup is NoteUse, but postpones the retirement only by one survey.
func (f *Fleet) noteLookup() bool {
	if f.use.Load() == unused {
		f.use.CompareAndSwap(unused, lookedUp)
	}
	return f.use.Load() != retired
}

// IsUnused reports whether nobody has used f since the last survey.
func (f *Fleet) IsUnused() bool { return f.use.Load() == unused }

// HasLeft reports whether f has left the hub, because the fleet was erased or retired.
func (f *Fleet) HasLeft() bool { return f.Erased() || f.use.Load() == retired }

// NoteRequest postpones the retirement of the named fleet, and reports whether the hub has it.
// Any goroutine.
func (h *Hub) NoteRequest(name string) (exists bool) {
	if f := h.Find(name); f != nil && f.NoteUse() {
		return true
	}
	h.Auth.NoteRequest(name)
	return false
}

// OnRetire registers a hook that is called, outside the event loops, for each Fleet that
// retiring takes out of the hub. The hook must drop what would keep f in memory, and delete no
// data.
func (h *Hub) OnRetire(hook func(f *Fleet)) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.retireHooks = append(h.retireHooks, hook)
}

// Survey returns the fleets that nobody has used since the last call. If they have a place or
// metric series to lose, nobody has used them for the time quiet either. It leaves out the
// default fleet and those that the access file names. One goroutine at a time, and not a loop.
func (h *Hub) Survey(now time.Time, quiet time.Duration) (departed []Departed) {
	counted, named := h.Auth.SurveyFleets(), h.Auth.NamedFleets()
	fleets := map[string]*Fleet{}
	for name := range counted {
		fleets[name] = nil
	}
	for _, f := range h.All() {
		fleets[f.Name] = f
	}
	earlier := h.lastUses
	h.lastUses = map[string]time.Time{}
	for name, f := range fleets {
		isUsed, hasSeries := counted[name]
		mark := int32(unused)
		if f != nil {
			mark = f.use.Swap(unused) // it is not retired, since only our caller does that
		}
		isUsed = isUsed || mark == used
		if hasSeries || f.placed.Load() {
			last, isKnown := earlier[name]
			if isUsed || !isKnown {
				last = now
			}
			h.lastUses[name] = last
			isUsed = isUsed || now.Sub(last) < quiet
		}
		if !isUsed && mark == unused && !named[name] {
			departed = append(departed, Departed{Name: name, Fleet: f})
		}
	}
	return departed
}

// HasPlaceOrSeries reports whether a fleet had one of these at the latest survey. Only the
// caller of Survey may call it.
func (h *Hub) HasPlaceOrSeries(name string) bool {
	_, has := h.lastUses[name]
	return has
}

// Retire retires a fleet from the latest survey, unless it has been used or erased since. The
// caller has checked that its summaries, buffered events and ids are gone, and keeps the hub from getting events
// and totals meanwhile. Only the caller of Survey may call it.
func (h *Hub) Retire(d Departed) (isRetired bool) {
	h.mu.Lock()
	isRetired = h.retireLocked(d)
	hooks := h.retireHooks
	h.mu.Unlock()
	if f := d.Fleet; isRetired && f != nil {
		f.Buffers.TrimIndexTo(0)
		f.Summaries.Clear()
		for _, hook := range hooks {
			hook(f)
		}
	}
	return isRetired
}

func (h *Hub) retireLocked(d Departed) bool {
	f := d.Fleet
	if h.Find(d.Name) != f {
		return false
	}
	if f == nil {
		if !h.Auth.RetireFleet(d.Name, func(isCounted bool) bool { return isCounted }) {
			return false
		}
		h.keepNameLocked(d.Name, h.remainsLocked(d.Name))
		return true
	}
	if !h.Auth.RetireFleet(d.Name, func(bool) bool { return f.use.CompareAndSwap(unused, retired) }) {
		return false
	}
	left := remains{key: f.Key, firstStored: f.FirstStored()}
	h.Summaries.Remove(f.Summaries)
	if !f.remembersSessions() && h.Usage.Release(d.Name) {
		left.lossAt = max(f.Buffers.LastLoss(), f.Buffers.Forgotten())
		h.keepNameLocked(d.Name, left)
		h.unlistLocked(f)
		return true
	}
	// Swap the two in one step, so that no report misses the totals or has them twice.
	next := h.newFleetLocked(d.Name, left, f.Buffers)
	list := slices.Clone(h.All())
	list[slices.Index(list, f)] = next
	h.list.Store(&list)
	h.byName.Store(d.Name, next)
	return true
}

// NeedsOnlyName reports whether Retire would leave nothing of f but its name.
func (h *Hub) NeedsOnlyName(f *Fleet) bool {
	return !f.remembersSessions() && h.Usage.IsSpent(f.Name)
}

// remembersSessions reports whether the buffers still know where expired sessions ended. That
// spares a gap to a reader that has all their events (R4501).
func (f *Fleet) remembersSessions() bool { return f.Buffers.OverheadBytes() > 0 }

// remainsLocked returns what is left of a retired fleet, or else a new key.
func (h *Hub) remainsLocked(name string) remains {
	left, isKnown := h.retired[name]
	if !isKnown {
		left.key = entry.NewFleetKey(h.added, name)
		h.added++
	}
	return left
}

func (h *Hub) keepNameLocked(name string, left remains) {
	if _, isKnown := h.retired[name]; !isKnown && len(h.retired) >= maxRetiredNames {
		for other := range h.retired {
			delete(h.retired, other)
			break
		}
	}
	h.retired[name] = left
}

// KeepName records that the history knows a fleet, without creating a Fleet for it. lossAt, if
// not 0, is the position in the log before which its buffers lack events.
func (h *Hub) KeepName(name string, lossAt stream.Pos) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if f := h.Find(name); f != nil {
		f.Buffers.NoteLoss(lossAt)
		return
	}
	left := h.remainsLocked(name)
	left.lossAt = max(left.lossAt, lossAt)
	h.keepNameLocked(name, left)
}

// AllAndNames returns All, and the sorted names of the retired fleets that have no Fleet.
func (h *Hub) AllAndNames() (fleets []*Fleet, names []string) {
	h.mu.Lock()
	fleets = h.All()
	names = slices.Collect(maps.Keys(h.retired))
	h.mu.Unlock()
	slices.Sort(names)
	return fleets, names
}

// Trace is Find, but also knows the fleets of which only the name is left. For those, f is nil
// and isKnown is true. For firstStored, see [Fleet.FirstStored].
func (h *Hub) Trace(name string) (f *Fleet, firstStored int64, isKnown bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if f := h.Find(name); f != nil {
		return f, f.FirstStored(), true
	}
	left, isKnown := h.retired[name]
	return nil, left.firstStored, isKnown
}

// Recall is Find, but gives a new Fleet without a place to a fleet of which only the name is
// left. Any goroutine.
func (h *Hub) Recall(name string) *Fleet {
	h.mu.Lock()
	defer h.mu.Unlock()
	if _, isKnown := h.retired[name]; isKnown {
		return h.addLocked(name, h.buffersFor(name))
	}
	return h.Find(name)
}

// resetRemains does for the retired fleets what dropSessions does for the others.
func (h *Hub) resetRemains() {
	h.mu.Lock()
	defer h.mu.Unlock()
	for name, left := range h.retired {
		h.retired[name] = remains{key: left.key}
	}
}
