package model

import (
	"slices"
	"testing"
)

// wantStale checks that the pull and the wait route both refuse the cursor.
func (a *account) wantStale(cursor string) {
	a.t.Helper()
	for _, route := range []string{"/v1/events", "/v1/events/wait"} {
		wantCode(a.t, route+" after "+cursor, a.get(route, "&timeout=0&after=", cursor), 404, "stale_cursor")
	}
}

// S29, S33: with default settings, a store refuses the cursors of a young store
// that was wiped or restored, however many numbers it has issued since.
func TestYoungStoreLost(t *testing.T) {
	for _, tc := range []struct {
		name     string
		settings []string // of the store that is lost
		restore  bool
	}{
		{"wiped", nil, false},
		{"restored", nil, true},
		{"counted from 1, wiped", []string{"SEQ_FLOOR=auto"}, false},
		{"counted from 1, restored", []string{"SEQ_FLOOR=auto"}, true},
	} {
		t.Run(tc.name, func(t *testing.T) {
			s := newSite(t, tc.settings...)
			w, a, b, both := s.two()
			a.writes("copied", 1)
			both.settle()
			backup, _ := s.backup()
			b.writes("lost", 2)
			b.must(b.sync())
			s.stop()
			s.wipe()
			if tc.restore {
				s.restore(backup)
			}
			s.settings = nil
			s.start()
			w.losses++
			for _, prefix := range []string{"w", "x", "y", "z"} {
				a.writes(prefix, 1)
				a.must(a.push())
				b.wantStale(b.cursor)
			}
			both.settle()
			both.same()
			if b.repairs != 1 {
				t.Errorf("%d repairs, want 1", b.repairs)
			}
		})
	}
}

// S34: the cursors of a store that counted from 1 stay valid under the default.
// Also covers S33.
func TestSmallCursorsStayValid(t *testing.T) {
	s := newSite(t, "SEQ_FLOOR=auto")
	a := s.account("o")
	a.pushed(3, 0, a.envelopes(1, 3)...)
	s.settings = nil
	s.restart()
	a.pushed(1, 0, a.envelopes(4, 1)...)
	all := []string{"000001", "000002", "000003", "000004"}
	for i, cursor := range []string{"0", "1", "2", "3"} {
		if ids, _ := a.drain(cursor); !slices.Equal(ids, all[i:]) {
			t.Errorf("after %s: %q, want %q", cursor, ids, all[i:])
		}
	}
	a.wantStale("4")
}
