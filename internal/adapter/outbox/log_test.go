package outbox

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/lib/platform"
)

func TestDamagedLogKeepsItsWholeEvents(t *testing.T) {
	r := newRig(t)
	e := r.progress("s", 4)
	r.reopen(func() {
		r.must(os.WriteFile(r.files()[0], []byte(e[0]+"\n\x00\x00\n"+e[2]+"\n"+e[3][:40]), 0o600))
		r.must(os.WriteFile(filepath.Join(r.cfg.Dir, stateFile), []byte("{"), 0o600))
	})
	next := r.progress("s", 1)[0]
	r.wantRising(append(e, next))
	r.startRelay()
	r.awaitSent(3)
	r.wantHeld([]string{e[0], e[2], next})
	r.wantDropped(2, "damaged line")
}

func TestDeletedSegmentIsReported(t *testing.T) {
	r := newRig(t)
	r.progress("s", 2)
	r.must(os.Remove(r.files()[0]))
	want := r.progress("s", 1)
	r.startRelay()
	r.awaitSent(1)
	r.wantHeld(want)
	r.wantDropped(2, "deleted")
}

func TestResumedSessionContinuesAndEndsOnce(t *testing.T) {
	r := newRig(t)
	r.startRelay()
	// The effect of a clock that has been set back.
	r.update(func() { r.state.Number = time.Now().Add(time.Hour).UnixMilli() })
	end := Event{Type: sessionEnded, Session: "s"}
	want := append(r.progress("s", 1), r.add(end))
	r.awaitSent(2)
	r.reopen()
	want = append(want, r.progress("s", 2)...)
	r.add(end)
	r.awaitSent(2)
	r.wantRising(want)
	r.wantHeld(want)
	if r.sweep(time.Now()); len(r.files()) > 0 {
		t.Fatalf("files remain: %v", r.files())
	}
}

// R1454
func TestIdleSessionsAreRemoved(t *testing.T) {
	r := newRig(t)
	r.progress("unsent", 2)
	r.sweep(time.Now().Add(2 * maxIdle))
	r.wantDropped(0, "")
	r.sweep(time.Now().Add(8 * 24 * time.Hour))
	r.wantDropped(2, "not delivered within 7 days (fixed limit)")

	r.startRelay()
	before := r.progress("s", 1)
	r.awaitSent(1)
	r.sweep(time.Now().Add(2 * maxIdle))
	if s := r.Status(); s.Sessions != 0 || s.LogBytes != 0 || len(r.files()) != 0 {
		t.Fatalf("status %+v and files %v, want an empty log", s, r.files())
	}
	r.wantRising(append(before, r.progress("s", 1)...))
}

func TestFullLogDropsTheOldestEvents(t *testing.T) {
	r := newRig(t)
	size := int64(len(r.progress("s", 1)[0]) + 1)
	r.update(func() { r.limits.segmentBytes, r.limits.bytes = 1, 3*size })
	want := r.progress("s", 4)[1:]
	r.wantDropped(2, fmt.Sprintf("larger than %d bytes (fixed limit)", 3*size))
	r.startRelay()
	r.awaitSent(3)
	r.wantHeld(want)
}

// R1454
func TestFullLogEvictsDeliveredEventsFirst(t *testing.T) {
	r := newRig(t)
	r.update(func() { r.limits.segments = 2 })
	r.startRelay()
	r.progress("older", 1)
	r.progress("delivered", 1)
	r.awaitSent(2)
	r.discard.Store(true)
	r.progress("older", 1)
	r.progress("third", 1)
	r.wantDropped(0, "session=delivered")
	r.progress("fourth", 1)
	r.wantDropped(1, "more than 2 files (fixed limit)")
	r.stop() // or the relay waits for a close frame
}

func TestLogIsPrivateAndExclusive(t *testing.T) {
	r := newRig(t)
	r.progress("../s", 1)
	for _, path := range []string{r.cfg.Dir, r.files()[0]} {
		if why, err := platform.Exposure(path); why != "" || err != nil {
			t.Errorf("%s: %s, %v", path, why, err)
		}
	}
	if _, err := Open(r.cfg); !errors.Is(err, platform.ErrLocked) {
		t.Errorf("second Open: %v", err)
	}
	r.must(r.Close(t.Context()))
	if _, err := r.Append(Event{Type: "agent.heartbeat"}); !errors.Is(err, ErrClosed) {
		t.Errorf("Append after Close: %v", err)
	}
}

func TestAwkwardDataStillMakesAValidEvent(t *testing.T) {
	r := newRig(t)
	var texts []string
	for want, data := range map[string]any{
		`"agent":"tool","team":"a"`: map[string]any(nil),
		"{\"prompt\":\"\uFFFD\"}":   json.RawMessage("{\n\"prompt\": \"\xff\"}"),
		`"data":{"trigger":"user"}`: map[string]any{"trigger": "user", "prompt": strings.Repeat("x", maxEventBytes)},
	} {
		text := r.add(Event{Type: "run.started", Session: "s", Run: "r", Capture: "full", Data: data, Extra: map[string]any{"team": "a"}})
		if texts = append(texts, text); !strings.Contains(text, want) {
			t.Errorf("%.400s lacks %s", text, want)
		}
	}
	r.startRelay()
	r.awaitSent(3)
	r.wantHeld(texts)
}

func FuzzTornTail(f *testing.F) {
	const event = `{"type":"run.started","session":"s"}` + "\n"
	f.Add([]byte(event[:20]))
	f.Add([]byte("\x00\n\n"))
	f.Fuzz(func(t *testing.T, tail []byte) {
		text, last := intact(append([]byte(event), tail...))
		if !bytes.HasPrefix(text, []byte(event)) || text[len(text)-1] != '\n' || last.Type == "" {
			t.Fatalf("kept %q, ending in %+v", text, last)
		}
	})
}

func BenchmarkAppend(b *testing.B) {
	r := newRig(b)
	for b.Loop() {
		r.progress("s", 1)
	}
}
