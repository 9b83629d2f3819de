package contract

import (
	"fmt"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/fixture"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

// TestRosterListsClaimedSessions covers R380 to R383.
func TestRosterListsClaimedSessions(t *testing.T) {
	t.Parallel()
	f := fixture.Start(t, nil)
	const control = `{"accepts": ["control.cancel"],"future":{"x":1.0,"big":12345678901234567890}}`
	const emits = `["tool.*", {"a":null}]`
	f.Post(t, relaytest.Event{Session: "http-only"}.JSON())
	full := f.Socket(t, `{"type":"hello","versions":["0.1"],"role":"emitter","identity":{"agent":"a","instance":"i","other":1},`+
		`"capabilities":{"control":`+control+`,"emits":`+emits+`,"filters":["attr-match"]}}`)
	bare := f.Socket(t, `{"type":"hello","versions":["0.1"],"identity":{"agent":"","instance":5}}`)
	consumer := f.Socket(t, `{"type":"hello","versions":["0.1"],"role":"consumer","identity":{"agent":"watcher"}}`)
	if got := consumer.Entries(); len(got) != 0 {
		t.Errorf("R382: entries %q before any claim", got)
	}
	full.Say(relaytest.Event{Session: "one"}.JSON(), relaytest.Event{Session: "two"}.JSON(), relaytest.Event{Session: "one", Seq: 1}.JSON())
	full.Barrier()
	bare.Say(relaytest.Event{Session: "one", Seq: 2}.JSON(), relaytest.AgentEvent().JSON(), relaytest.Event{Type: "attention.routed", Session: "routed", NoSeq: true}.JSON())
	bare.Barrier()
	consumer.Say(relaytest.Event{Session: "three"}.JSON())
	want := map[string]int{
		`{"session":"one","agent":"a","instance":"i","control":` + control + `,"emits":` + emits + `}`: 1,
		`{"session":"two","agent":"a","instance":"i","control":` + control + `,"emits":` + emits + `}`: 1,
		`{"session":"one"}`: 1,
	}
	for _, w := range []*fixture.Socket{consumer, bare} {
		got := w.Entries()
		if len(got) != 3 {
			t.Errorf("%d entries %q, want 3", len(got), got)
		}
		for text := range want {
			n := 0
			for _, entry := range got {
				if sameJSON(t, entry, text) {
					n++
				}
				if strings.Contains(entry, `"control"`) && (!strings.Contains(entry, control) || !strings.Contains(entry, emits)) {
					t.Errorf("R381: not exactly as declared: %s", entry)
				}
			}
			if n != 1 {
				t.Errorf("entry %s stands %d times in %q", text, n, got)
			}
		}
	}
	full.Say(`{"type":"roster","id":9}`)
	if e := full.Refused("unauthorized"); string(e.ID) != "9" {
		t.Errorf("R380: emitter's refusal has id %s", e.ID)
	}
	fixture.WantTexts(t, "R380: the emitter survives", full.Barrier(), nil)
	consumer.Say(`{"type":"roster"}`)
	if e := consumer.Frame("roster"); len(e.ID) != 0 || len(e.Entries) != 3 {
		t.Errorf("roster without an id: %+v", e)
	}
	_ = full.Reset()
	f.AwaitHealth(t, "R334", func(h fixture.Health) bool { return h.Connections == 2 })
	if got := consumer.Entries(); len(got) != 1 || !sameJSON(t, got[0], `{"session":"one"}`) {
		t.Errorf("after the emitter left: %q", got)
	}
	if n := len(f.Held(t)); n != 6 {
		t.Errorf("%d events held, want 6", n)
	}
}

// TestClaimsAreVisibleAtOnce: in the same write as the event.
// Covers R383.
func TestClaimsAreVisibleAtOnce(t *testing.T) {
	t.Parallel()
	f := fixture.Start(t, nil)
	w, other := f.Socket(t, ""), f.Socket(t, "")
	for i := range 100 {
		w.Say(relaytest.Event{Session: fmt.Sprint("s", i)}.JSON())
		if got := w.Entries(); len(got) != i+1 {
			t.Fatalf("own roster after %d claims has %d entries", i+1, len(got))
		}
		if got := other.Entries(); len(got) != i+1 {
			t.Fatalf("another's roster after %d claims has %d entries", i+1, len(got))
		}
	}
}

// TestRosterBound: a reply over 1 MiB is refused (W35).
// Covers R381.
func TestRosterBound(t *testing.T) {
	t.Parallel()
	f := fixture.Start(t, nil)
	emits := `"` + strings.Repeat("e", 4000) + `"`
	w := f.Socket(t, `{"type":"hello","versions":["0.1"],"capabilities":{"emits":`+emits+`}}`)
	for i := range 200 {
		w.Say(relaytest.Event{Session: fmt.Sprint("s", i)}.JSON())
	}
	if got := w.Entries(); len(got) != 200 {
		t.Errorf("%d entries in 800 KB, want 200", len(got))
	}
	for i := range 100 {
		w.Say(relaytest.Event{Session: fmt.Sprint("t", i)}.JSON())
	}
	w.Say(`{"type":"roster","id":4}`)
	if e := w.Refused("limit-exceeded"); string(e.ID) != "4" {
		t.Errorf("refusal has id %s", e.ID)
	}
	fixture.WantTexts(t, "the connection survives", w.Barrier(), nil)
}
