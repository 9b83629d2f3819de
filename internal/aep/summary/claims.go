package summary

import (
	"maps"
	"slices"
	"strings"
	"time"
)

// claimState caches whether a table's claims have a summary's session, so that a write
// looks nothing up.
type claimState uint8

const (
	claimUnknown claimState = iota
	claimAbsent
	claimPresent
)

// SetClaimed says whether anybody claims a session, which need not have a summary. The
// end of a claim must be reported too.
func (t *Table) SetClaimed(name string, claimed bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	m := t.byName[name]
	if m != nil && m.hasRow {
		t.noteLocked(m, false) // its commands may have changed
	}
	if _, was := t.claims[name]; was == claimed {
		return
	}
	if m == nil {
		t.putClaimLocked(name, claimed)
		return
	}
	from := t.listOf(m)
	t.putClaimLocked(name, claimed)
	m.claim = claimUnknown
	if !claimed {
		m.releasedMillis = time.Now().UnixMilli()
	}
	if to := t.listOf(m); to != from {
		from.remove(m)
		to.push(m)
		m.moved = true
		t.rankLocked(m.holder)
	}
}

func (t *Table) putClaimLocked(name string, claimed bool) {
	if !claimed {
		delete(t.claims, name)
		return
	}
	if t.claims == nil {
		t.claims = map[string]struct{}{}
	}
	t.claims[strings.Clone(name)] = struct{}{}
}

func (t *Table) isClaimedLocked(m *summary) bool {
	if m.claim == claimUnknown {
		m.claim = claimAbsent
		if _, ok := t.claims[m.name]; ok {
			m.claim = claimPresent
		}
	}
	return m.claim == claimPresent
}

// ClaimedNames lists the sessions that count as claimed.
func (t *Table) ClaimedNames() []string {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.Collect(maps.Keys(t.claims))
}

// UnclaimedNames lists the open sessions that do not count as claimed.
func (t *Table) UnclaimedNames() (names []string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, p := range t.people {
		for _, m := range [...]*summary{p.waiting.newest, p.quiet.newest} {
			for ; m != nil; m = m.older {
				names = append(names, m.name)
			}
		}
	}
	return names
}
