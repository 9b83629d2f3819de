package aepwsserver

import (
	"hash/maphash"

	"github.com/sluice-relay/sluice/codec/aepws"
)

// scope says which fleets a connection uses (B65). The zero value reads and
// publishes in the default fleet, whose name is empty here, as in the log.
type scope struct {
	fleet string // where it publishes
	all   bool   // it reads every fleet; fleet is then the default one
	// noLetters keeps a grant that observes all fleets from writing into them (R3528).
	noLetters bool
}

func (s scope) sees(fleet string) bool { return s.all || s.fleet == fleet }

// cursor returns an event's cursor, or "" if it is erased or of another fleet: a
// cursor contains the event's id.
func (s scope) cursor(e *entry) string {
	if !s.sees(e.fleet) || e.erased.Load() {
		return ""
	}
	return cursorOf(e.id, e.number)
}

// hasID reports whether e has the id. It is false for an event of another fleet,
// so that a cursor cannot confirm a guess. An erased event has lost its id, but a
// reader of all fleets may have stopped there.
func (s scope) hasID(e *entry, id string) bool {
	if e.erased.Load() {
		return s.all
	}
	return s.sees(e.fleet) && e.id == id
}

// candidates returns a filter's index keys. A named fleet has keys of its own, so
// its groups are not tried for other fleets' events.
func (s scope) candidates(filter *aepws.Filter) [][]uint64 {
	return s.keys(filter.Candidates())
}

// keys turns sets of index keys into those of the scope, in place.
func (s scope) keys(sets [][]uint64) [][]uint64 {
	if s.fleet != "" {
		for _, keys := range sets {
			mixFleet(keys, s.fleet)
		}
	}
	return sets
}

// mixFleet turns index keys into those of a named fleet.
func mixFleet(keys []uint64, fleet string) {
	salt := maphash.String(idSeed, fleet)
	for i := range keys {
		keys[i] ^= salt
	}
}
