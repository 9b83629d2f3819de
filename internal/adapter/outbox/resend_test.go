package outbox

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/testrig/fixture"
)

func (r *rig) ask(session, run, id string) string {
	return r.add(Event{
		ID: id, Type: questionAsked, Session: session, Run: run,
		Data: map[string]string{"kind": "permission", "prompt": "May I?"},
	})
}

// wantKept compares the kept events with want.
func (r *rig) wantKept(want ...string) {
	r.t.Helper()
	var got []string
	r.update(func() {
		for _, k := range r.kept {
			got = append(got, string(k.Text))
		}
	})
	if !slices.Equal(got, want) {
		r.t.Fatalf("kept %.2000q, want %.2000q", got, want)
	}
}

// R1650, R1653: also from the log of a release that wrote no kept.json.
func TestEachConnectionResendsOpenQuestions(t *testing.T) {
	r := newRig(t)
	r.ask("s", "", "answered")
	r.add(Event{Type: "attention.resolved", Session: "s", Subject: "answered"})
	r.ask("s", "r", "cancelled")
	r.add(Event{Type: "run.cancelled", Session: "s", Run: "r"})
	r.ask("over", "", "ended")
	r.add(Event{Type: sessionEnded, Session: "over"})
	r.ask("s", "", "open")
	r.startRelay()
	r.awaitSent(7)
	for _, between := range []func(){
		func() {},
		func() { r.must(os.Remove(filepath.Join(r.cfg.Dir, keptFile))) },
		func() { r.must(os.WriteFile(filepath.Join(r.cfg.Dir, keptFile), []byte(`[{"text":`), 0o600)) },
	} {
		r.reopen(between)
		r.awaitSent(1)
	}
}

// R1650
func TestQuestionOutlivesItsSegment(t *testing.T) {
	r := newRig(t)
	r.startRelay()
	r.update(func() { r.limits.segmentBytes, r.limits.segments = 1, 1 })
	want := []string{r.ask("s", "", "open")}
	r.awaitSent(1)
	want = append(want, r.progress("s", 1)...)
	r.awaitSent(2)
	r.reopen(func() { r.startRelay() })
	r.awaitSent(2)
	r.wantHeld(want)
}

// R1651, R875
func TestRestoredRelayLearnsHowSessionsEnded(t *testing.T) {
	r, data, backup := newRig(t), t.TempDir(), t.TempDir()
	stop := func() { fixture.Stop(t, r.relay.Swap(nil)) }
	start := func(dir string) { r.startRelay("SLUICE_HISTORY=64MiB", "SLUICE_DATA="+dir) }
	start(data)
	question := r.ask("s", "", "q")
	r.awaitSent(1)
	r.reopen(stop, func() { r.must(os.CopyFS(backup, os.DirFS(data))) }, func() { start(data) })
	r.awaitSent(1)
	r.add(Event{Type: "attention.resolved", Session: "s", Subject: "q"})
	end := r.add(Event{Type: sessionEnded, Session: "s"})
	r.awaitSent(3)

	r.reopen(stop, func() { start(backup) })
	r.awaitSent(1)
	r.wantHeld([]string{question, end})
	r.reopen()
	r.awaitSent(0)

	// The need to resend outlasts a connection that ends before its pong.
	r.update(func() { r.state.MustResendEndings, r.unsaved = true, true })
	r.reopen()
	r.awaitSent(1)
}

// R1651, R1652
func TestEndingsOfASessionWithoutAnEnd(t *testing.T) {
	r := newRig(t)
	r.startRelay()
	r.ask("s", "r", "q")
	r.add(Event{Type: "attention.answered", Session: "s", Subject: "q"})
	want := []string{
		r.add(Event{Type: "attention.resolved", Session: "s", Subject: "q"}),
		r.add(Event{Type: "progress.status", Session: "s", Subject: "resumed"}),
		r.add(Event{Type: "run.finished", Session: "s", Run: "r"}),
	}
	r.ask("s", "", "abandoned")
	r.awaitSent(6)
	r.sweep(time.Now().Add(2 * maxIdle))
	r.reopen()
	r.wantKept(want...)
	r.sweep(time.Now().Add(maxKeptAge + time.Hour))
	r.reopen()
	r.wantKept()
}

// R1652
func TestKeptEventsAreBounded(t *testing.T) {
	for padding, count := range map[int]int{0: maxKeptCount, maxKeptBytes / 4: 4} {
		r := newRig(t)
		want := []string{r.ask("s", "", "q")}
		for i := range count + 1 {
			text := fmt.Sprint(i, strings.Repeat(" ", padding))
			r.update(func() {
				r.keepLocked([]keptEvent{{Session: fmt.Sprint(i), Closes: scopeSession, Text: []byte(text), Written: time.Now().Unix()}})
			})
			if i >= 2 {
				want = append(want, text)
			}
		}
		r.wantKept(want...)
	}
}
