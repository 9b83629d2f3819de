package outbox

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluice-relay/sluice/internal/testrig/poll"
)

// offline reads the log as a connection would, without a relay.
type offline struct {
	*rig
	reader *reader
}

func (r *rig) connectOffline() offline {
	ctx, cancel := context.WithCancelCause(r.t.Context())
	rd := &reader{o: r.Outbox, ctx: ctx, cancel: cancel}
	r.must(rd.start("boot", false))
	return offline{r, rd}
}

// take reads n events, one at a time, and returns their ids.
func (o offline) take(n int) string {
	var ids []string
	for range n {
		var line []byte
		for p := []byte{0}; p[0] != '\n'; line = append(line, p[0]) {
			_, err := o.reader.Read(p)
			o.must(err)
		}
		var e Event
		o.must(json.Unmarshal(line, &e))
		ids = append(ids, e.ID)
	}
	return strings.Join(ids, " ")
}

func (o offline) want(ids string) {
	o.t.Helper()
	if got := o.take(len(strings.Fields(ids))); got != ids {
		o.t.Fatalf("sent %s, want %s", got, ids)
	}
}

// log appends events whose ids begin with their session's name.
func (r *rig) log(typ, ids string) {
	for id := range strings.FieldsSeq(ids) {
		r.add(Event{ID: id, Type: typ, Session: id[:1], Subject: id[:1] + "?"})
	}
}

const routine = "tool.requested"

// Covers R4070.
func TestUrgentSessionPassesTheBacklog(t *testing.T) {
	for _, typ := range []string{questionAsked, "attention.resolved", "attention.timeout", "control.accepted", "control.rejected"} {
		r := newRig(t)
		r.update(func() { r.limits.segmentBytes = 300 })
		r.log(routine, "a1 a2 a3 b1 b2 b3 a4")
		o := r.connectOffline()
		o.want("a1")
		r.log(typ, "b!")
		r.log(routine, "b4")
		o.want("b1 b2 b3 b! a2 a3 a4 b4")
	}
}

// Covers R4070.
func TestQuestionWaitsForNoLongerBacklogThanItsOwn(t *testing.T) {
	r := newRig(t)
	r.log(routine, "a1 b1 b2 b3 c1 c2")
	o := r.connectOffline()
	r.log(questionAsked, "b?")
	o.want("b1")
	r.log(questionAsked, "d?")
	o.want("d? b2 b3 b? a1 c1 c2")
}

// Covers R4070.
func TestOpenQuestionPassesClosedOnesAfterARestart(t *testing.T) {
	r := newRig(t)
	r.log(routine, "a1 c1 c2 c3")
	r.log(questionAsked, "b? c?")
	r.log("attention.resolved", "b!")
	r.reopen()
	r.connectOffline().want("c1 c2 c3 c? b? b! a1")
}

// Covers R4070 and R1651.
func TestQuestionPassesOtherSessionsEndings(t *testing.T) {
	r := newRig(t)
	r.log("run.finished", "a. b. c.")
	r.update(func() {
		for _, g := range slices.Clone(r.segments) {
			r.removeLocked(g, errLost)
		}
	})
	o := r.connectOffline()
	o.want("a.")
	r.log(questionAsked, "c?")
	o.want("c. c?")
	f := func(line int64, mustResend bool) {
		t.Helper()
		r.update(func() {
			o.reader.settleLocked(line)
			if r.state.MustResendEndings != mustResend {
				t.Errorf("after line %d, the endings must be resent: %t", line, !mustResend)
			}
		})
	}
	f(3, true)
	o.want("b.")
	f(3, true)
	f(4, false)
}

// Covers R4070.
func TestLittleIsReadAheadOfTheRelay(t *testing.T) {
	r := newRig(t)
	r.startRelay()
	want := r.progress("backlog", 1)
	r.awaitSent(1)
	r.discard.Store(true)
	want = append(want, r.progress("backlog", 900)...)
	poll.Until(t, "a lost write", func() bool { return r.link.Load() != nil })
	r.update(func() {
		if g := r.segments[0]; g.read.bytes > 48<<10 {
			t.Errorf("%d of %d bytes are read, which no question can pass", g.read.bytes, g.end.bytes)
		}
	})
	r.discard.Store(false)
	r.must(r.link.Load().Close())
	r.awaitSent(901)
	r.wantHeld(want)
}

// Covers R1451.
func TestProbeCountsSilence(t *testing.T) {
	r := newRig(t)
	r.log(questionAsked, "a?")
	r.stop() // the bubble's clock must not be used from outside
	r.workers.Wait()
	f := func(progress, want time.Duration, acknowledge bool) {
		t.Helper()
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithCancelCause(t.Context())
			rd := &reader{o: r.Outbox, ctx: ctx, cancel: cancel}
			r.must(rd.start("boot", false))
			begun := time.Now()
			r.Probe("a")
			for time.Since(begun) < progress && ctx.Err() == nil {
				time.Sleep(time.Second)
				r.update(rd.advanceProbeLocked)
			}
			if acknowledge {
				r.update(func() {
					rd.ackPoints = []ackPoint{{1, r.segments[0], position{bytes: 1}}}
					rd.settleLocked(1)
				})
			}
			<-ctx.Done()
			r.update(rd.endProbeLocked)
			if took := time.Since(begun); took != want || !strings.Contains(fmt.Sprint(context.Cause(ctx)), "of a question") {
				t.Errorf("%v after %v, want %v", context.Cause(ctx), took, want)
			}
		})
	}
	f(time.Minute, time.Minute+3*time.Second, false)
	f(0, 6*time.Second, false)
	f(0, 12*time.Second, true)
	f(0, 6*time.Second, false) // the acknowledgement has started the doubling over
}
