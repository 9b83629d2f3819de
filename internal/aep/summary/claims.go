package summary

import (
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/sluice-relay/sluice/codec/aep"
)

// claimState caches in a summary whether its session is in Table.claims, to save a map lookup
// for each event.
type claimState uint8

const (
	claimUnknown claimState = iota
	claimAbsent
	claimPresent
)

// SetClaimed records whether a session is claimed, that is, whether an agent's socket has
// registered to receive its commands. The session need not have a summary. The caller must also
// report when a claim ends.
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
	var from *summaryList
	if m != nil {
		from = t.listOf(m)
	}
	if t.claims == nil {
		t.claims = map[string]struct{}{}
	}
	if claimed {
		t.claims[strings.Clone(name)] = struct{}{}
	} else {
		delete(t.claims, name)
	}
	if m == nil {
		return
	}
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

func (t *Table) isClaimedLocked(m *summary) bool {
	if m.claim == claimUnknown {
		m.claim = claimAbsent
		if _, ok := t.claims[m.name]; ok {
			m.claim = claimPresent
		}
	}
	return m.claim == claimPresent
}

// IsConnected reports whether a session is claimed and has not ended.
func (t *Table) IsConnected(name string) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	_, claimed := t.claims[name]
	m := t.byName[name]
	return claimed && (m == nil || !m.hasEnded())
}

// IsOpen reports whether a session has not ended, and is recent enough to have a row.
func (t *Table) IsOpen(name string) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	m := t.byName[name]
	return m != nil && !m.hasEnded() && m.isRecent(time.Now().UnixMilli())
}

// CommonAttributes returns the attributes that have the same value in all events of a session.
// ok is false if the session's summary is not in memory.
func (t *Table) CommonAttributes(name string) (_ aep.Common, ok bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if m := t.byName[name]; m != nil {
		return m.common, true
	}
	return "", false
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
