package follow

import (
	"slices"
	"time"
)

// mark is a place at which a reader had all that the relay held. Cursors cannot
// be compared, so its time says which of two readers is further behind.
type mark struct {
	At time.Time `json:"at"`
	// Cursor is "" if the reader had yet to start, at state.NotBefore.
	Cursor string `json:"cursor,omitempty"`
}

// lastMark returns CaughtUp, or else the earliest time that the cursor can have.
func (s *state) lastMark() mark {
	if s.CaughtUp.At.IsZero() {
		return mark{s.NotBefore, s.Cursor}
	}
	return s.CaughtUp
}

// markCaughtUp records that the sink has all that was stored before a time.
func (f *follower) markCaughtUp(at time.Time) {
	if !f.o.NotBefore.IsZero() {
		f.caughtUp = mark{at, f.cursor}
		f.dirty = true
	}
}

// Inheritance describes a new state file that continues others. All are of
// readers with Options.NotBefore and the same filter.
type Inheritance struct {
	// From has the paths of the other states. Of two that are equally far, the first is used.
	From []string
	// Since, if set, is the start if it precedes the inherited one.
	Since time.Time
	// Forget lets events through that the others remember having delivered.
	Forget bool
}

// Write creates a state that skips no event which one of the others has yet to
// deliver. It returns the path of the one that is furthest behind. If none has
// content, it returns "" and writes nothing.
func (in Inheritance) Write(path string) (from string, err error) {
	var heir state
	var recent []byte
	for _, other := range in.From {
		s, found, err := readState(other)
		switch {
		case err != nil:
			return "", err
		case !found:
			continue
		case from == "":
			recent = s.Recent
		default:
			recent = commonIdentities(recent, s.Recent)
		}
		if from == "" || s.lastMark().At.Before(heir.lastMark().At) {
			heir = s
			from = other
		}
	}
	if from == "" {
		return "", nil
	}
	last := heir.lastMark()
	switch hasSince := !in.Since.IsZero(); {
	case hasSince && !in.Since.After(last.At):
		heir = state{Format: stateFormat, NotBefore: in.Since, Filter: heir.Filter, CaughtUp: mark{At: in.Since}}
	case hasSince || len(in.From) > 1:
		heir.Cursor = last.Cursor // a run that failed halfway may have passed the other starts
	}
	heir.Inherited = heir.Cursor == ""
	heir.Recent = recent
	if in.Forget {
		heir.Recent = nil
	}
	return from, heir.write(path)
}

// commonIdentities returns those of a that b has too, in their order.
func commonIdentities(a, b []byte) (common []byte) {
	inB := make(map[identity]bool, len(b)/identityBytes)
	for id := range slices.Chunk(b, identityBytes) {
		inB[identity(id)] = true
	}
	for id := range slices.Chunk(a, identityBytes) {
		if inB[identity(id)] {
			common = append(common, id...)
		}
	}
	return common
}
