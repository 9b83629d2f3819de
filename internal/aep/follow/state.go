package follow

import (
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/sluice-relay/sluice/internal/client"
)

// stateFormat is the version of the state file.
const stateFormat = 1

// maxStateBytes bounds the state file. It fits maxSessions long names with
// maxAbove events each.
const maxStateBytes = 256 << 20

// ErrState marks a state file that is unusable or cannot be written.
var ErrState = errors.New("state file")

// state is the content of the state file.
type state struct {
	Format int `json:"sluice_tail"`
	// Boot is the relay's last boot ID, or "" if it sent none.
	Boot string `json:"boot,omitempty"`
	// Alive is when the reader was last connected and caught up.
	Alive    time.Time    `json:"alive"`
	Sessions []stateTrack `json:"sessions"`
	// Recent has the newest identities, oldest first.
	Recent []byte `json:"recent,omitempty"`
	// NotBefore is Options.NotBefore of the first run with Filter.
	NotBefore time.Time `json:"not_before,omitzero"`
	Filter    string    `json:"filter,omitempty"`
}

// stateTrack is a track in the state file.
type stateTrack struct {
	Session string      `json:"session"`
	Source  string      `json:"source,omitempty"` // absent: anySource
	Own     bool        `json:"own,omitempty"`
	Unknown bool        `json:"unknown,omitempty"`
	Epoch   int64       `json:"epoch"`
	Seq     int64       `json:"seq"`
	Above   []stateSeen `json:"above,omitempty"`
}

type stateSeen struct {
	Epoch int64  `json:"epoch"`
	Seq   int64  `json:"seq"`
	ID    []byte `json:"id"`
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
		if t.Session == "" || t.Epoch < 0 || t.Seq < -1 || len(t.Above) > maxAbove {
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
	for i := len(s.Sessions) - 1; i >= 0; i-- { // the file lists the most recently active first
		st := &s.Sessions[i]
		t, _ := f.tracks.start(key{st.Session, st.Source}, point{st.Epoch, st.Seq}, 0)
		if t == nil {
			continue
		}
		t.own, t.unknown = st.Own, st.Unknown
		for _, a := range st.Above {
			f.tracks.advance(t, point{a.Epoch, a.Seq}, identity(a.ID))
		}
	}
	for ids := s.Recent; len(ids) > 0; ids = ids[identityBytes:] {
		f.memory.add(identity(ids[:identityBytes]))
	}
	if !f.notBefore.IsZero() && !s.NotBefore.IsZero() && s.Filter == f.o.Filter {
		f.notBefore = s.NotBefore
	}
	f.boot, f.bootFromFile, f.outage.lostAt, f.resumed = s.Boot, true, s.Alive, true
}

// save flushes the sink and then writes the state file (FOLLOW-1).
func (f *follower) save() error {
	if f.o.State == "" {
		return nil
	}
	if err := f.flush(); err != nil {
		return err
	}
	s := state{Format: stateFormat, Boot: f.boot, Alive: f.outage.lostAt, Recent: f.memory.appendRecent(nil)}
	if s.Alive.IsZero() {
		s.Alive = f.heard
	}
	if !f.notBefore.IsZero() {
		s.NotBefore, s.Filter = f.notBefore, f.o.Filter
	}
	for _, t := range f.tracks.newest() {
		st := stateTrack{Session: t.session, Source: t.source, Own: t.own, Unknown: t.unknown, Epoch: t.done.epoch, Seq: t.done.seq}
		for i := range t.above {
			a := &t.above[i]
			st.Above = append(st.Above, stateSeen{a.at.epoch, a.at.seq, a.id[:]})
		}
		s.Sessions = append(s.Sessions, st)
	}
	err := s.write(f.o.State)
	f.dirty = f.dirty && err != nil
	return err
}
