package follow

import (
	"path/filepath"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/testrig/poll"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

// Covers R1553.
func TestConversionLeavesOutThePast(t *testing.T) {
	addr := startRelay(t)
	relay, path := at(t, addr), filepath.Join(t.TempDir(), "state")
	once(t, Options{Relay: relay, State: path})
	learned, _, _ := readState(path)
	const day = 24 * time.Hour
	mustPublish(t, addr, dated("past", "past", 0, day), dated("a0", "a", 0, 0), dated("laptop", "laptop", 0, day))
	mustPublish(t, addr, dated("b0", "b", 0, 0), dated("c5", "c", 5, 0), dated("a1", "a", 1, 0))
	a, b, c := stateTrack{Session: "a"}, stateTrack{Session: "b"}, stateTrack{Session: "c", Seq: 4}
	before := time.Now().Add(-time.Hour)
	write := func(boot string, alive time.Time, tracks ...stateTrack) {
		t.Helper()
		s := state{Format: stateFormat, Boot: boot, Alive: alive, Sessions: tracks}
		if err := s.write(path); err != nil {
			t.Fatal(err)
		}
	}
	live := Options{Relay: relay, State: path}

	write(learned.Boot, before, b, a)
	wantOnly(t, live, "a1", "c5", "laptop")
	write(learned.Boot, before, b, a)
	wantOnly(t, Options{Relay: relay, State: path, All: true}, "a1", "c5", "laptop", "past")

	// The log has no position, so alive decides.
	write(learned.Boot, before)
	wantOnly(t, live, "a0", "a1", "b0", "c5", "laptop", "past")
	write(learned.Boot, before, c)
	wantOnly(t, live, "a0", "a1", "b0", "c5", "laptop", "past")
	write("other", before, b)
	restarted := Notice{Kind: Restarted, Text: "another relay, or one that was restarted"}
	wantOnly(t, live, "# "+restarted.String(), "a0", "a1", "b0", "c5", "laptop", "past")

	// An age has whole seconds, and the relay errs to the earlier side by another.
	poll.Until(t, "the events are older than any age", func() bool {
		return len(once(t, Options{Relay: relay, Since: "1s"})) == 0
	})
	write(learned.Boot, time.Now(), c)
	wantOnly(t, live, "a1", "c5")
	for _, tracks := range [][]stateTrack{nil, {{Session: "gone"}}} {
		write(learned.Boot, time.Now(), tracks...)
		mustPublish(t, addr, dated("missed", "missed", 0, day))
		wantOnly(t, live, "missed")
	}
}

// R1553: a run that never reaches the relay leaves the file as useful as it was.
func TestFailedRunKeepsAlive(t *testing.T) {
	path := filepath.Join(t.TempDir(), "state")
	old := state{Format: stateFormat, Alive: time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)}
	if err := old.write(path); err != nil {
		t.Fatal(err)
	}
	err := startFollow(t, Options{Relay: at(t, relaytest.RefusingAddr(t)), State: path, Once: true}, newCollector()).wait(t)
	if s, _, _ := readState(path); err == nil || !s.Alive.Equal(old.Alive) {
		t.Errorf("alive is %v after %v", s.Alive, err)
	}
}

// R874: the file of an older forward has its start time, which keeps the past out.
func TestConversionKeepsTheStartOfForward(t *testing.T) {
	addr := startRelay(t)
	start := time.Now().Add(-time.Hour).UTC()
	o := Options{Relay: at(t, addr), State: filepath.Join(t.TempDir(), "state"), All: true, Once: true, NotBefore: time.Now()}
	old := state{Format: stateFormat, Alive: start, NotBefore: start}
	if err := old.write(o.State); err != nil {
		t.Fatal(err)
	}
	mustPublish(t, addr, dated("past", "past", 0, 2*time.Hour), dated("missed", "missed", 0, time.Minute))
	wantOnly(t, o, "# skipping events whose time is before "+start.Format(time.RFC3339), "missed")
}
