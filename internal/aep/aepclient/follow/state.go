package follow

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/sluice-relay/sluice/internal/client"
)

// stateFormat is the version of the state file.
const stateFormat = 1

// maxStateBytes bounds the state file. It fits maxSessions long names with
// 64 identities each, which a stored file may have.
const maxStateBytes = 256 << 20

// ErrState marks a state file that is unusable or cannot be written.
var ErrState = errors.New("state file")

// state is the content of the state file.
type state struct {
	Format int `json:"sluice_tail"`
	// Boot is the relay's last boot ID, or "" if it sent none.
	Boot string `json:"boot,omitempty"`
	// Cursor is where to resume.
	Cursor string `json:"cursor,omitempty"`
	// Alive is set if events were read without a cursor. Sessions then has their
	// positions, most recently active first. Other sessions may have been missed
	// since Alive, so it never advances.
	Alive    time.Time    `json:"alive,omitzero"`
	Sessions []stateTrack `json:"sessions,omitempty"`
	// Recent has the newest identities, oldest first.
	Recent []byte `json:"recent,omitempty"`
	// NotBefore is Options.NotBefore of the first run with Filter.
	NotBefore time.Time `json:"not_before,omitzero"`
	Filter    string    `json:"filter,omitempty"`
	// Dated says that NotBefore applies to the events' own times, as Alive does.
	Dated bool `json:"dated,omitempty"`
	// CaughtUp is kept only with NotBefore, and may be absent even then.
	CaughtUp mark `json:"caught_up,omitzero"`
	// Inherited says that the state continues another, and has no cursor yet. It is
	// owed an event that was stored late, however old the event's own time is.
	Inherited bool `json:"inherited,omitempty"`
}

// stateTrack is a position in the state file.
type stateTrack struct {
	Session string      `json:"session"`
	Source  string      `json:"source,omitempty"` // absent: anySource
	Unknown bool        `json:"unknown,omitempty"`
	Epoch   int64       `json:"epoch"`
	Seq     int64       `json:"seq"`
	Above   []stateSeen `json:"above,omitempty"` // later events that were delivered; only read
}

type stateSeen struct {
	ID []byte `json:"id"`
}

// readState reads a state file and reports whether there is a state.
func readState(path string) (s state, found bool, err error) {
	err = client.ReadFile(path, maxStateBytes, func(text []byte) error {
		found = true
		if err := json.Unmarshal(text, &s); err != nil {
			return err
		}
		return s.check()
	})
	if err != nil {
		return s, false, fmt.Errorf("%w: %w", ErrState, err)
	}
	return s, found, nil
}

// check validates the decoded values.
func (s *state) check() error {
	if s.Format != stateFormat {
		return fmt.Errorf("format %d, want %d", s.Format, stateFormat)
	}
	if len(s.Recent)%identityBytes != 0 || len(s.Sessions) > maxSessions {
		return errors.New("impossible length")
	}
	names := make(map[key]struct{}, len(s.Sessions))
	for _, t := range s.Sessions {
		names[key{t.Session, t.Source}] = struct{}{}
		if t.Session == "" || t.Epoch < 0 || t.Seq < -1 {
			return fmt.Errorf("impossible position %q:%d:%d", t.Session, t.Epoch, t.Seq)
		}
		for _, a := range t.Above {
			if len(a.ID) != identityBytes {
				return errors.New("impossible identity")
			}
		}
	}
	if len(names) < len(s.Sessions) {
		return errors.New("a session occurs twice")
	}
	return nil
}

func (s *state) write(path string) error {
	if err := client.WriteFile(path, append(encode(s), '\n')); err != nil {
		return fmt.Errorf("%w: %w", ErrState, err)
	}
	return nil
}

// load restores the follower from a state file.
func (f *follower) load(s *state) {
	for _, st := range slices.Backward(s.Sessions) {
		k := key{st.Session, st.Source}
		f.positions.advance(k, point{st.Epoch, st.Seq})
		if st.Unknown {
			f.positions.of[k].unknown = true
		}
		for _, a := range st.Above {
			f.memory.put(identity(a.ID))
		}
	}
	for ids := s.Recent; len(ids) > 0; ids = ids[identityBytes:] {
		f.memory.add(identity(ids[:identityBytes]))
	}
	f.cursor = s.Cursor
	f.caughtUp = s.CaughtUp
	f.inherited = s.Inherited
	f.byPosition = !s.Alive.IsZero()
	f.boot = s.Boot
	f.bootFromFile = true
	f.dated = s.Dated || f.byPosition
	if f.byPosition {
		f.alive = s.Alive
	}
	switch {
	case f.o.NotBefore.IsZero() || s.NotBefore.IsZero():
	case s.Filter == f.o.Filter:
		f.notBefore = s.NotBefore
	default:
		f.cursor, f.dated = "", f.byPosition
		f.caughtUp = mark{At: f.notBefore}
	}
}

// save flushes the sink and then writes the state file (FOLLOW-1).
func (f *follower) save(isLast bool) error {
	if f.o.State == "" {
		return nil
	}
	if err := f.flush(); err != nil {
		return err
	}
	canRepeat := (f.o.All && f.o.Since == "") || f.hasSavedCursor
	if canRepeat && f.o.HoldSave.Holds(isLast) {
		return nil
	}
	s := state{Format: stateFormat, Boot: f.boot, Cursor: f.cursor, Recent: f.memory.appendRecent(nil)}
	if !f.o.NotBefore.IsZero() {
		s.NotBefore = f.notBefore
		s.Filter = f.o.Filter
		s.Dated = f.dated
		s.CaughtUp = f.caughtUp
		s.Inherited = f.inherited && f.cursor == ""
	}
	if f.byPosition {
		s.Alive = f.alive
		for _, p := range f.positions.sorted() {
			s.Sessions = append(s.Sessions, stateTrack{Session: p.session, Source: p.source, Unknown: p.unknown, Epoch: p.at.epoch, Seq: p.at.seq})
		}
	}
	err := s.write(f.o.State)
	f.dirty = f.dirty && err != nil
	if err == nil {
		f.hasSavedCursor = s.Cursor != ""
	}
	return err
}
