package signed

import (
	"cmp"
	"maps"
	"slices"
	"time"
)

// KeyStatus describes the keys from one file or address.
type KeyStatus struct {
	Issuer  string
	Keys    int      // in use
	Skipped []string // why other signature keys are not
	Err     error    // of the latest fetch
}

func (s *keyState) status(issuer string) KeyStatus {
	return KeyStatus{issuer, len(s.keys), s.skipped, s.err}
}

// Poll starts the fetches that are due. It returns the status of each file or
// address whose keys, or the success of fetching them, changed since the
// previous call.
func (s Issuers) Poll(now time.Time) (changes []KeyStatus) {
	for name, tables := range s {
		for _, i := range tables {
			if state, changed := i.source.poll(now); changed {
				changes = append(changes, state.status(name))
			}
		}
	}
	return changes
}

// Status returns one element for each issuer, sorted by name. If an issuer's
// tables have different keys, it adds them up and returns the first error.
func (s Issuers) Status() (all []KeyStatus) {
	for _, name := range slices.Sorted(maps.Keys(s)) {
		sum, seen := KeyStatus{Issuer: name}, map[*source]bool{}
		for _, i := range s[name] {
			if state := i.source.state.Load(); !seen[i.source] {
				sum.Keys, sum.Err = sum.Keys+len(state.keys), cmp.Or(sum.Err, state.err)
				sum.Skipped = append(sum.Skipped, state.skipped...)
			}
			seen[i.source] = true
		}
		all = append(all, sum)
	}
	return all
}
