package summary

import (
	"strings"
	"time"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/pairing"
)

// maxLoadedOwners bounds what a table remembers of the catalog's owners. It exceeds the
// sessions of the largest request that the default settings allow.
const maxLoadedOwners = 1 << 15

// Ownership says whose a session is. Its first event in the log decides all of it.
type Ownership struct {
	Exists bool
	Stamp  history.Stamp // of the first event
	Owner  string        // a person, or ""
	Holder string        // the only publisher of an exclusive session, or ""
}

// noteOwnership keeps what the first event says besides the owner. A relay of 1.1.0 takes a
// further field of a summary for damage, so this is a note among the common attributes: the
// stamp's byte, then the holder (R2524).
func (m *summary) noteOwnership(first *aep.Event, stamp history.Stamp) {
	note := string(rune(stamp))
	if stamp == history.StampedHolder {
		note += first.Holder()
	}
	m.common = m.common.WithNote(m.name, note)
}

func (m *summary) ownership() Ownership {
	t := Ownership{Exists: true, Owner: m.owner}
	if note := m.common.Note(); note != "" {
		t.Stamp, t.Holder = history.Stamp(note[0]), note[1:]
	}
	return t
}

// OwnerSources returns the names that decide a session's owner, in their order: its own, and
// for ID.N also that of ID.(N-1) and ID (R1713). Unused elements are empty.
func OwnerSources(session string) (names [3]string) {
	names[0] = session
	id, part := pairing.Split(session)
	if part > 1 {
		names[1] = pairing.Part(id, part-1)
	}
	if part > 2 {
		names[2] = id
	}
	return names
}

// OwnershipAmong returns the ownership of a session, given what is known of single names. A
// session that does not exist yet may inherit the owner of an earlier part, but no holder.
func OwnershipAmong(session string, lookup func(name string) Ownership) Ownership {
	if own := lookup(session); own.Exists {
		return own
	}
	sources := OwnerSources(session)
	for _, name := range sources[1:] {
		if name == "" {
			break
		}
		if owner := lookup(name).Owner; owner != "" {
			return Ownership{Owner: owner}
		}
	}
	return Ownership{}
}

// Ownership returns that of a summary in memory, or of one that was loaded from the catalog.
func (t *Table) Ownership(name string) Ownership {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.ownershipLocked(name)
}

func (t *Table) ownershipLocked(name string) Ownership {
	if m := t.byName[name]; m != nil {
		return m.ownership()
	}
	if o := t.loadedOwners[name]; o != nil {
		return o.Ownership
	}
	return Ownership{}
}

// OwnersToLoad appends the names that must be looked up in the catalog before a session's owner is known.
func (t *Table) OwnersToLoad(names []string, session string) []string {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.cataloged || t.byName[session] != nil {
		return names
	}
	for _, name := range OwnerSources(session) {
		o, loaded := t.loadedOwners[name]
		if loaded {
			o.wanted = time.Now()
		}
		if name != "" && !loaded && t.byName[name] == nil {
			names = append(names, name)
		}
	}
	return names
}

// NoteLoadedOwner remembers the ownership in an item of the catalog, which has no Data if there is
// none. No event may be added between the reading and this call.
func (t *Table) NoteLoadedOwner(name string, it history.Item) {
	var found Ownership
	if s, err := decode(name, it.Data); err == nil {
		found = s.ownership()
		found.Holder = strings.Clone(found.Holder) // or it keeps all common attributes alive
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.loadedOwners == nil || len(t.loadedOwners) >= maxLoadedOwners {
		t.loadedOwners, t.loadedBytes = map[string]*loadedOwner{}, 0
	}
	t.putLoadedLocked(strings.Clone(name), &loadedOwner{found, time.Now()})
}

// loadedOwner is what the catalog has said of a session.
type loadedOwner struct {
	Ownership
	wanted time.Time // when an admission last relied on it
}

func (t *Table) putLoadedLocked(name string, o *loadedOwner) {
	const entryBytes = 128
	t.loadedOwners[name] = o
	t.loadedBytes += int64(entryBytes + len(name) + len(o.Owner) + len(o.Holder))
}

// LoadedOwnerBytes estimates the memory of what NoteLoadedOwner has remembered.
func (t *Table) LoadedOwnerBytes() int64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.loadedBytes
}

// UnloadOwners has owners looked up in the catalog again. It keeps those on which an admission
// may still rely, since their sessions would pass for new ones. That a session does not exist
// is safe to forget, once its request has had time to go on.
func (t *Table) UnloadOwners(now time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	all := t.loadedOwners
	t.loadedOwners, t.loadedBytes = map[string]*loadedOwner{}, 0
	for name, o := range all {
		age := now.Sub(o.wanted)
		if age < time.Second || (o.Exists && age < time.Minute) {
			t.putLoadedLocked(name, o)
		}
	}
}

// isFromNonOwnerLocked reports whether an event was admitted for somebody other than the owner or
// the holder whom the log had given its session by then (R1712, R2522).
func (t *Table) isFromNonOwnerLocked(ev *aep.Event, stamp history.Stamp) bool {
	ownership := OwnershipAmong(ev.Session(), t.ownershipLocked)
	if ownership.Owner != "" && ownership.Owner != ev.Owner() {
		return true
	}
	// A relay of 1.1.0 names no holder, not even in the holder's own events.
	knowsHolders := stamp == history.StampedHolder && ownership.Stamp == history.StampedHolder
	return knowsHolders && ownership.Holder != ev.Holder()
}

// own makes a session its owner's, unless that is "".
func (f *facts) own(owner string) {
	if owner != "" {
		f.owner = strings.Clone(owner)
		f.person = f.owner
	}
}
