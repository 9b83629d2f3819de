package summary

import (
	"time"

	"github.com/sluice-relay/sluice/internal/aep/history"
)

const (
	// keptFor stops relays that share a history file from expiring the summary of a session whose
	// agent is alive on another relay. Starting keptFor before the summary would expire, the relay
	// that knows the agent to be alive writes the current time into the stored summary. The other
	// relays do not erase it until keptFor after that time (R1610).
	keptFor = 75 * time.Second
	// agingStep is how many summaries Aging looks at under the lock.
	agingStep = 1024
)

// Aging finds the summaries in memory that may expire. silent lists the sessions that were last
// written before the cutoff, before, and that have ended or whose agents are gone. If a summary is
// past or near the cutoff but its agent is alive, Aging stamps it with now, which tells other
// relays not to erase it. kept reports that there are such stamps to save. Times are in Unix
// milliseconds.
func (t *Table) Aging(before, now int64) (silent []string, kept bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.releaseMapsLocked()
	seen := 0
	for name, m := range t.byName {
		switch {
		case m.millis >= before+keptFor.Milliseconds():
		case !m.hasEnded() && ((m.heard(now) && m.emitter.millis > m.millis) || t.isClaimedLocked(m)):
			m.keptMillis, kept = now, true
			t.changedLocked(m)
		case m.millis < before && !t.isAttendedLocked(m, now):
			silent = append(silent, name)
		}
		seen++
		if seen%agingStep == 0 {
			t.mu.Unlock()
			t.mu.Lock() // after writers have had their turn
		}
	}
	return silent, kept
}

// releaseMapsLocked frees the room of expired summaries once none is left. A map never shrinks.
func (t *Table) releaseMapsLocked() {
	if !t.oversized || len(t.byName)+len(t.unsaved)+len(t.emitters)+len(t.byPerson) > 0 {
		return
	}
	t.oversized = false
	t.byName = map[string]*summary{}
	t.unsaved = map[string]*history.Item{}
	t.emitters = map[string]*emitter{}
	t.byPerson = map[string]*person{}
	t.people = nil
	t.inMemory = nil
}

func (t *Table) isAttendedLocked(m *summary, now int64) bool {
	return !m.hasEnded() && (m.heard(now) || t.isClaimedLocked(m))
}

// IsUnended reports whether a session has a summary in memory, and has not ended.
func (t *Table) IsUnended(name string) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	m := t.byName[name]
	return m != nil && !m.hasEnded()
}

// Keep notes whether another node has a claim on a session, and reports whether the agent was
// known to be alive within keptFor. So an agent has time to move from one node to another.
func (t *Table) Keep(name string, isClaimed bool, now int64) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	m := t.byName[name]
	if m == nil {
		return false
	}
	if isClaimed {
		m.keptMillis = now
	}
	return now-m.keptMillis < keptFor.Milliseconds()
}

// IsKept reports whether a relay has marked a stored summary, within the last keptFor, as
// having a live agent. Such a summary must not expire.
func IsKept(it history.Item, now int64) bool {
	s, err := decode(it.Name, it.Data)
	return err == nil && now-s.keptMillis < keptFor.Milliseconds()
}

// Expire erases a session's summary, unless it has been written since a time, or its agent
// has returned. It reports whether it did.
func (t *Table) Expire(name string, before, now int64) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	m, spilled := t.byName[name], t.unsaved[name]
	if m != nil && (m.millis >= before || t.isAttendedLocked(m, now)) {
		return false
	}
	if spilled != nil && spilled.Millis >= before {
		return false
	}
	t.eraseLocked(name)
	t.oversized = true
	return true
}

// IsUnknown reports whether a session has no claim, and no summary unless it is in the catalog.
func (t *Table) IsUnknown(name string) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	_, claimed := t.claims[name]
	spilled := t.unsaved[name]
	return !claimed && t.byName[name] == nil && (spilled == nil || spilled.Data == nil)
}

// Displace erases a summary to make room in the catalog on disk, and reports whether it did. It
// spares a summary that has changed since it was stored, or whose session has not ended and has an
// agent connected for commands. After an erasure, a session that first appears in mid-stream may be
// flagged as incomplete, because it could be the erased one.
func (t *Table) Displace(it history.Item) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.sparesLocked(it.Name) {
		return false
	}
	t.forgetLocked(it.Name, PlaceOf(it.At), it.Millis)
	return true
}

// Spares reports whether Displace would leave a session alone.
func (t *Table) Spares(name string) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.sparesLocked(name)
}

func (t *Table) sparesLocked(name string) bool {
	_, changed := t.unsaved[name]
	m := t.byName[name]
	return changed || (m != nil && !m.hasEnded() && t.isClaimedLocked(m))
}
