package upstream

import (
	"log/slog"
	"slices"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/codec/firehose"
	"github.com/sluice-relay/sluice/internal/firehose/state"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

var (
	outdatedCursor = (&firehose.Info{Name: firehose.OutdatedCursor}).Append(nil)
	futureCursor   = (&firehose.Error{Name: firehose.FutureCursor}).Append(nil)
)

// wantGaps requires that gaps were told after so many frames each, and counted
// under one reason.
func (r *rig) wantGaps(host, reason string, after ...int) {
	r.t.Helper()
	r.until("the gaps", host, func(h HostStats) bool { return total(h.Gaps) >= int64(len(after)) })
	r.stream.mu.Lock()
	got := slices.Clone(r.stream.gaps)
	r.stream.mu.Unlock()
	if counted := r.of(host).Gaps; !slices.Equal(got, after) || counted[reason] != int64(len(after)) {
		r.t.Errorf("gaps after %v frames, counted as %v; want %s after %v", got, counted, reason, after)
	}
}

// nextAt returns the next connection, which must have this cursor.
func (o *origin) nextAt(cursor string) *peer {
	o.t.Helper()
	p := o.next()
	if p.cursor != cursor {
		o.t.Fatalf("cursor %q, want %q", p.cursor, cursor)
	}
	return p
}

// F62, F72, UPSTREAM-6: a host's OutdatedCursor is passed on in its place, even if
// that takes several tries. No other #info is.
func TestOutdatedCursorIsPassedOn(t *testing.T) {
	o := newOrigin(t, nil)
	r := newRig(t, newMemory(t), []string{o.url()}, nil)
	p := o.next()
	p.send((&firehose.Info{Name: "Other"}).Append(nil), identity(t, 1, did('a')))
	r.at(o.name, 1)
	r.stream.setFail(errDisk)
	p.send(outdatedCursor, identity(t, 9, did('a')))
	poll.Until(t, "a try", func() bool { return r.Stats().PublishFailures == 1 })
	r.stream.setFail(nil)
	r.clock.end(t, firstRetry)
	r.at(o.name, 9)
	r.wantGaps(o.name, gapOutdated, 1)
}

// F72: without a cursor, each connection but the first tells a gap, also after a
// restart.
func TestGapWithoutACursor(t *testing.T) {
	o, store := newOrigin(t, nil), newMemory(t)
	r := newRig(t, store, []string{o.url()}, nil)
	o.nextAt("-").close()
	r.clock.endPause(t, 1)
	o.nextAt("-")
	r.wantGaps(o.name, gapNoCursor, 0)

	r = newRig(t, store.clone(), []string{o.url()}, nil)
	p := o.nextAt("-")
	p.send(identity(t, 5, did('a')))
	r.at(o.name, 5)
	p.close()
	r.clock.endPause(t, 1)
	o.nextAt("5").send(identity(t, 6, did('a')))
	r.at(o.name, 6)
	r.wantGaps(o.name, gapNoCursor, 0)
}

// endQuietTimes ends every wait of quietTime until done.
func (r *rig) endQuietTimes(what string, done func() bool) {
	r.t.Helper()
	poll.Until(r.t, what, func() bool {
		if r.clock.waiting(quietTime) > 0 {
			r.clock.end(r.t, quietTime)
		}
		return done()
	})
}

// F73: the end of a quiet host's backlog becomes its cursor. The backlog is not
// published, and a reconnect loses nothing.
func TestQuietHostGetsACursor(t *testing.T) {
	f := func(last int64, cursor string) {
		o, store := newOrigin(t, nil), newMemory(t)
		r := newRig(t, store, []string{o.url()}, nil)
		live := o.nextAt("-")
		r.clock.end(t, quietTime)
		replay := o.nextAt("0")
		backlog, _ := identities(t, 1, last)
		replay.send(outdatedCursor)
		replay.send(backlog...)
		r.endQuietTimes("a cursor", func() bool { return r.of(o.name).LastSeq == last })
		replay.dropped("F73")
		r.tick()
		r.tick()
		if got := store.host(o.name).LastSeq; got != last {
			t.Errorf("stored cursor %d, want %d", got, last)
		}
		live.close()
		r.clock.endPause(t, 1)
		o.nextAt(cursor).send(commit(t, 4, did('a'), 1))
		r.want("F73", "commit 4")
		r.wantGaps(o.name, gapNoCursor)
	}
	f(3, "3")
	f(0, "0")
}

// F73: the backlog proves nothing if its connection ends or the live one is dead.
func TestBacklogIsNotTrusted(t *testing.T) {
	for _, liveIsDead := range []bool{false, true} {
		o, log := newOrigin(t, func(o *origin) { o.deafIfLive = liveIsDead }), &relaytest.LogBuffer{}
		r := newRig(t, newMemory(t), []string{o.url()}, func(c *Config) { c.Log = slog.New(slog.NewTextHandler(log, nil)) })
		o.nextAt("-")
		r.clock.end(t, quietTime)
		replay := o.nextAt("0")
		if liveIsDead {
			r.endQuietTimes("the end of the backlog", replay.isGone)
		} else {
			replay.send(identity(t, 1, did('a')))
			replay.close()
		}
		poll.Until(t, "the end of the search", func() bool {
			if r.clock.waiting(answerWait) > 0 {
				r.clock.end(t, answerWait)
			}
			return strings.Contains(log.String(), "no cursor found")
		})
		if h := r.of(o.name); h.LastSeq != state.NoSeq || h.Published != 0 {
			t.Errorf("%+v", h)
		}
	}
}

func (p *peer) isGone() bool {
	select {
	case <-p.gone:
		return true
	default:
		return false
	}
}

// refusing returns a host that has sent frame 7 and then answered FutureCursor.
func refusing(t *testing.T, listed bool) (*rig, *origin) {
	t.Helper()
	r, o := following(t, listed)
	o.next().send(identity(t, 7, did('a')), futureCursor)
	poll.Until(t, "a pause", r.clock.paused)
	return r, o
}

// Hard case 35 (F62, F72): a host is retried with its cursor for as long as it
// takes. Its numbering may have changed meanwhile, so that is a gap.
func TestFutureCursorIsRetried(t *testing.T) {
	for _, listed := range []bool{true, false} {
		r, o := refusing(t, listed)
		for n := 1; n <= manyFailures; n++ {
			r.clock.endPause(t, n)
			o.nextAt("7").send(futureCursor)
		}
		r.clock.endPause(t, manyFailures+1)
		o.nextAt("7").send(identity(t, 8, did('a')), identity(t, 9, did('a')))
		r.want("F62", "identity 7", "identity 8", "identity 9")
		r.wantGaps(o.name, gapFuture, 1)
	}
}

// F72: the next run does not know of the FutureCursor, so a stop tells the gap.
func TestFutureCursorAtAStop(t *testing.T) {
	r, o := refusing(t, true)
	if err := r.Stop(t.Context()); err != nil {
		t.Fatal(err)
	}
	r.wantGaps(o.name, gapFuture, 1)
}

// F62, F74: connect keeps the cursor of an idle host if it is valid again.
func TestConnectKeepsAValidCursor(t *testing.T) {
	o := newOrigin(t, nil)
	store := newMemory(t)
	store.hosts[1] = state.Host{ID: 1, Hostname: o.name, NoSSL: true, Status: state.Idle, LastSeq: 7}
	r := newRig(t, store, nil, nil)
	if err := r.Connect(o.name); err != nil {
		t.Fatal(err)
	}
	o.nextAt("7").send(identity(t, 8, did('a')), futureCursor)
	r.clock.endPause(t, 1)
	o.nextAt("8")
	r.want("F74", "identity 8")
}

// F74: connect discards a cursor that the host refuses once more.
func TestConnectDiscardsARefusedCursor(t *testing.T) {
	r, o := refusing(t, true)
	if err := r.Connect(o.name); err != nil {
		t.Fatal(err)
	}
	o.nextAt("7").send(futureCursor)
	o.nextAt("-").send(identity(t, 3, did('a')))
	r.want("F74", "identity 7", "identity 3")
	r.wantGaps(o.name, gapNoCursor, 1)
}
