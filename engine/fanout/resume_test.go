package fanout_test

import (
	"errors"
	"fmt"

	"github.com/sluice-relay/sluice/engine/fanout"
	"github.com/sluice-relay/sluice/engine/stream"
)

// resumed is the model of a fanout.Resume.
type resumed struct {
	fanout.From
	place stream.Pos             // of the last event, 0 if it is unknown
	held  map[*stream.Entry]bool // at the start

	last   stream.Pos
	got    map[*stream.Entry]bool
	marked map[string]bool
}

func (m *model) resume(r *fanout.Resume) *resumed {
	o := &resumed{From: r.Last, held: m.held(), got: map[*stream.Entry]bool{}, marked: map[string]bool{}}
	for _, e := range m.entries {
		if o.place == 0 && !r.Unordered(e.Pos()) && o.held[e] && e.Session == o.Session && e.Sequence == o.After {
			o.place = e.Pos()
		}
	}
	return o
}

func (o *resumed) wants(e *stream.Entry) bool {
	return e.Pos() > o.place || e.Session == o.Session && o.After.Less(e.Sequence) && o.held[e]
}

// event checks that e is expected, and in arrival order from the place on.
func (o *resumed) event(e *stream.Entry) error {
	if !o.wants(e) || o.got[e] || o.last > max(o.place, e.Pos()) {
		return errors.New("R276: not expected, repeated or out of order")
	}
	o.got[e], o.last = true, e.Pos()
	return nil
}

// resumeOver checks that every event came, unless it is gone and a marker said so.
func (v *verifier) resumeOver(s *modelSub) error {
	o := s.resumed
	for _, e := range v.m.entries[:s.from-1] {
		// Duplicates are not buffered, and the named session's marker goes by sequence.
		excused := !o.held[e] && (duplicate(e) || o.place == 0 && e.Session == o.Session)
		excused = excused || !v.held[e] && o.marked[e.Session]
		if o.wants(e) && s.selects(e) && !o.got[e] && !excused {
			return fmt.Errorf("R276: %v: %s is missing", s, name(e))
		}
	}
	return nil
}

// resumeGap checks that the session has lost something since the place.
func (v *verifier) resumeGap(o *resumed, session string) error {
	o.marked[session] = true
	for _, e := range v.m.entries {
		if e.Session == session && o.wants(e) && !v.held[e] {
			return nil
		}
	}
	if o.place == 0 && session == o.Session {
		return nil
	}
	return errors.New("R276: nothing is gone")
}
