package follow

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/internal/testrig/fixture"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

// startRelay starts a relay in this process and returns its address.
func startRelay(t *testing.T) string {
	t.Helper()
	r := fixture.StartUnchecked(t)
	t.Cleanup(func() { fixture.Stop(t, r) })
	return r.Addr()
}

// emitAs publishes events of a source in session s. Their ids are like "a3".
func emitAs(t *testing.T, addr, source string, seqs ...uint64) {
	t.Helper()
	for _, seq := range seqs {
		mustPublish(t, addr, relaytest.Event{ID: fmt.Sprint(source, seq), Source: "aep://" + source, Session: "s", Seq: seq}.JSON())
	}
}

// wantOnly runs Follow until the wanted events are there, and checks that nothing
// else came.
func wantOnly(t *testing.T, o Options, want ...string) {
	t.Helper()
	c := newCollector()
	r := startFollow(t, o, c)
	if !o.Once {
		c.await(t, "all lines", func() bool { return len(c.all) >= len(want) })
		r.stop()
	}
	err := r.wait(t)
	if got := slices.Sorted(slices.Values(c.lines())); err != nil || !slices.Equal(got, want) {
		t.Fatalf("%+v: got %q, want %q: %v", o, got, want, err)
	}
}

// wantRun is wantOnly, and then drops the state's identities, as many later
// events would.
func wantRun(t *testing.T, o Options, want ...string) {
	t.Helper()
	wantOnly(t, o, want...)
	if o.Socket && !o.Once {
		return // the run may stop before the cursor that follows its last events
	}
	s, _, err := readState(o.State)
	if s.Recent = nil; err != nil || s.write(o.State) != nil {
		t.Fatal("cannot rewrite the state: ", err)
	}
}

// R160: emitters that share a session name have a position each.
func TestSourcesShareASessionName(t *testing.T) {
	for _, o := range []Options{
		{Once: true},
		{Once: true, Filter: `{"session":"s"}`},
		{Once: true, From: []aep.Position{{Session: "s", Seq: -1}}},
		{},
		{Socket: true},
		{Filter: `{"type":"progress.*"}`},
	} {
		addr := startRelay(t)
		o.Relay, o.State = at(t, addr), filepath.Join(t.TempDir(), "state")
		replay := o
		replay.Once = true
		emitAs(t, addr, "a", 0, 1, 2, 3)
		wantRun(t, replay, "a0", "a1", "a2", "a3")
		emitAs(t, addr, "b", 0) // a new source, below the only position
		wantRun(t, o, "b0")
		emitAs(t, addr, "b", 1, 2)
		emitAs(t, addr, "a", 4)
		wantRun(t, o, "a4", "b1", "b2")
		wantRun(t, replay)
	}
}

// A position given by session alone holds for all sources, and does not hide
// what a source below it sends later.
func TestSinceWithSeveralSources(t *testing.T) {
	addr := startRelay(t)
	o := Options{Relay: at(t, addr), State: filepath.Join(t.TempDir(), "state"), From: []aep.Position{{Session: "s", Seq: 2}}}
	emitAs(t, addr, "a", 0, 1, 2, 3)
	emitAs(t, addr, "b", 0)
	emitAs(t, addr, "c", 0)
	c := newCollector()
	r := startFollow(t, o, c)
	c.awaitID(t, "a3")
	emitAs(t, addr, "b", 1)
	c.awaitID(t, "b1")
	if err := r.end(t); err != nil {
		t.Fatal(err)
	}
	emitAs(t, addr, "b", 2)
	o.Once = true
	wantRun(t, o, "b2")
}

// The state file has no sources. It was written after a0 to a3, a5 and b0.
func TestStateWithoutSources(t *testing.T) {
	text, err := os.ReadFile("testdata/state-without-sources.json")
	if err != nil {
		t.Fatal(err)
	}
	for _, o := range []Options{{Once: true}, {}, {Socket: true}} {
		addr := startRelay(t)
		o.Relay, o.State = at(t, addr), filepath.Join(t.TempDir(), "state")
		if err := os.WriteFile(o.State, text, 0o600); err != nil {
			t.Fatal(err)
		}
		emitAs(t, addr, "a", 0, 1, 2, 3, 4, 5, 6)
		emitAs(t, addr, "b", 0, 1)
		wantRun(t, o, "a4", "a6", "b1")
		emitAs(t, addr, "b", 2)
		o.Once = true
		wantRun(t, o, "b2")
	}
}
