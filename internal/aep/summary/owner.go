package summary

import (
	"strconv"
	"strings"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/internal/aep/history"
)

// maxSought bounds what a table remembers of the archive's owners. It exceeds the
// sessions of the largest request that the default settings allow.
const maxSought = 1 << 15

// soughtOwner is what the archive has said about a session.
type soughtOwner struct {
	owner  string
	exists bool
}

// Lineage returns the names that decide a session's owner, in their order: its own, and
// for ID.N also that of ID.(N-1) and ID (R1713). Unused elements are empty.
func Lineage(session string) (names [3]string) {
	names[0] = session
	dot := strings.LastIndexByte(session, '.')
	if dot <= 0 || dot == len(session)-1 || session[dot+1] < '1' || session[dot+1] > '9' {
		return names
	}
	n, err := strconv.ParseUint(session[dot+1:], 10, 32)
	switch base := session[:dot]; {
	case err != nil || n < 2:
	case n == 2:
		names[1] = base
	default:
		names[1] = base + "." + strconv.FormatUint(n-1, 10)
		names[2] = base
	}
	return names
}

// OwnerAmong returns the owner of a session, given what is known of single names. A
// session that exists has its own owner, or none. decided is false if its first publisher
// may have it.
func OwnerAmong(session string, lookup func(name string) (owner string, exists bool)) (owner string, decided bool) {
	if owner, exists := lookup(session); exists {
		return owner, true
	}
	lineage := Lineage(session)
	for _, name := range lineage[1:] {
		if name == "" {
			break
		}
		if owner, _ := lookup(name); owner != "" {
			return owner, true
		}
	}
	return "", false
}

// Owner returns the owner of a summary in memory, or of one that was sought in the archive.
func (t *Table) Owner(name string) (owner string, exists bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.ownerLocked(name)
}

func (t *Table) ownerLocked(name string) (owner string, exists bool) {
	if m := t.byName[name]; m != nil {
		return m.owner, true
	}
	sought := t.sought[name]
	return sought.owner, sought.exists
}

// Unsought appends the names that must be sought in the archive before a session's owner is known.
func (t *Table) Unsought(names []string, session string) []string {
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

// NoteSought remembers the owner in an item of the archive, which has no Data if there is
// none. No event may be added between the reading and this call.
func (t *Table) NoteSought(name string, it history.Item) {
	var found soughtOwner
	if s, err := decode(name, it.Data); err == nil {
		found = soughtOwner{s.owner, true}
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.sought == nil || len(t.sought) >= maxSought {
		t.sought = map[string]soughtOwner{}
	}
	t.sought[strings.Clone(name)] = found
}

// isStrayLocked reports whether an event was admitted for somebody other than the owner
// whom the log had given its session by then (R1712).
func (t *Table) isStrayLocked(ev *aep.Event) bool {
	owner, _ := OwnerAmong(ev.Session(), t.ownerLocked)
	return owner != "" && owner != ev.Owner()
}

// own makes a session its owner's, unless that is "".
func (f *facts) own(owner string) {
	if owner != "" {
		f.owner = strings.Clone(owner)
		f.person = f.owner
	}
}
