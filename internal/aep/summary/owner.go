package summary

import (
	"strings"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/pairing"
)

// maxSought bounds what a table remembers of the archive's owners. It exceeds the
// sessions of the largest request that the default settings allow.
const maxSought = 1 << 15

// Tenure says whose a session is. Its first event in the log decides all of it.
type Tenure struct {
	Exists bool
	Stamp  history.Stamp // of the first event
	Owner  string        // a person, or ""
	Holder string        // the only publisher of an exclusive session, or ""
}

// noteTenure keeps what the first event says besides the owner. A relay of 1.1.0 takes a
// further field of a summary for damage, so this is a note among the common attributes: the
// stamp's byte, then the holder (R2524).
func (m *summary) noteTenure(first *aep.Event, stamp history.Stamp) {
	note := string(rune(stamp))
	if stamp == history.StampedHolder {
		note += first.Holder()
	}
	m.common = m.common.WithNote(m.name, note)
}

func (m *summary) tenure() Tenure {
	t := Tenure{Exists: true, Owner: m.owner}
	if note := m.common.Note(); note != "" {
		t.Stamp, t.Holder = history.Stamp(note[0]), note[1:]
	}
	return t
}

// Lineage returns the names that decide a session's owner, in their order: its own, and
// for ID.N also that of ID.(N-1) and ID (R1713). Unused elements are empty.
func Lineage(session string) (names [3]string) {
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

// TenureAmong returns the tenure of a session, given what is known of single names. A
// session that does not exist yet may have the owner of its lineage, but no holder.
func TenureAmong(session string, lookup func(name string) Tenure) Tenure {
	if own := lookup(session); own.Exists {
		return own
	}
	lineage := Lineage(session)
	for _, name := range lineage[1:] {
		if name == "" {
			break
		}
		if owner := lookup(name).Owner; owner != "" {
			return Tenure{Owner: owner}
		}
	}
	return Tenure{}
}

// Tenure returns that of a summary in memory, or of one that was sought in the archive.
func (t *Table) Tenure(name string) Tenure {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.tenureLocked(name)
}

func (t *Table) tenureLocked(name string) Tenure {
	if m := t.byName[name]; m != nil {
		return m.tenure()
	}
	return t.sought[name]
}

// OwnersToLoad appends the names that must be sought in the archive before a session's owner is known.
func (t *Table) OwnersToLoad(names []string, session string) []string {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.archived || t.byName[session] != nil {
		return names
	}
	for _, name := range Lineage(session) {
		_, sought := t.sought[name]
		if name != "" && !sought && t.byName[name] == nil {
			names = append(names, name)
		}
	}
	return names
}

// NoteSought remembers the tenure in an item of the archive, which has no Data if there is
// none. No event may be added between the reading and this call.
func (t *Table) NoteSought(name string, it history.Item) {
	var found Tenure
	if s, err := decode(name, it.Data); err == nil {
		found = s.tenure()
		found.Holder = strings.Clone(found.Holder) // or it keeps all common attributes alive
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.sought == nil || len(t.sought) >= maxSought {
		t.sought = map[string]Tenure{}
	}
	t.sought[strings.Clone(name)] = found
}

// isStrayLocked reports whether an event was admitted for somebody other than the owner or
// the holder whom the log had given its session by then (R1712, R2522).
func (t *Table) isStrayLocked(ev *aep.Event, stamp history.Stamp) bool {
	tenure := TenureAmong(ev.Session(), t.tenureLocked)
	if tenure.Owner != "" && tenure.Owner != ev.Owner() {
		return true
	}
	// A relay of 1.1.0 names no holder, not even in the holder's own events.
	knowsHolders := stamp == history.StampedHolder && tenure.Stamp == history.StampedHolder
	return knowsHolders && tenure.Holder != ev.Holder()
}

// own makes a session its owner's, unless that is "".
func (f *facts) own(owner string) {
	if owner != "" {
		f.owner = strings.Clone(owner)
		f.person = f.owner
	}
}
