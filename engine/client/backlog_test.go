package client

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// order returns the queue as "session/seq", with "-" for a release.
func order(c *Client) string {
	var entries []string
	for _, p := range c.events {
		seq := string(value(p.text).get("seq"))
		if p.isRelease() {
			seq = "-"
		}
		entries = append(entries, p.session+"/"+seq)
	}
	return strings.Join(entries, " ")
}

func emitAll(t *testing.T, s *Session, types ...string) {
	t.Helper()
	for _, typ := range types {
		if _, err := s.Emit(t.Context(), typ, nil); err != nil {
			t.Fatal(err)
		}
	}
}

const routine = "progress.status"

// LINK-2, LINK-7
func TestUrgentSessionsGoAheadOfWhatIsNotWritten(t *testing.T) {
	c := unlinked(t)
	emitAll(t, c.Session("bulk"), routine, routine)
	emitAll(t, c.Session("long"), routine, routine, routine)
	emitAll(t, c.Session("short"), routine)
	flush := &waiter{endIndex: c.endLocked(), end: c.endLocked()}
	c.flushes[flush] = struct{}{}
	c.Session("short").Release()
	emitAll(t, c.Session("long"), "attention.requested", routine)
	emitAll(t, c.Session("short"), typeAccepted)

	c.prioritizeLocked(1)
	const want = "bulk/0 short/0 short/- short/0 long/0 long/1 long/2 long/3 bulk/1 long/4"
	if got := order(c); got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
	if flush.end != 9 {
		t.Errorf("the flush waits for %d entries, and its last is the ninth", flush.end)
	}
	_ = c.refuseLocked(c.events[3], "invalid-event", "")
	if flush.count != 0 || c.unreported.count != 1 {
		t.Error("the flush reports the refusal of a later event")
	}
}

// LINK-5
func TestAClaimDoesNotPassTheReleaseThatMakesItsRoom(t *testing.T) {
	c := unlinked(t)
	for i := range maxSessions {
		emitAll(t, c.Session(fmt.Sprint(i)), routine)
	}
	c.settleLocked(maxSessions - 1)
	emitAll(t, c.Session("new"), "attention.requested")
	c.prioritizeLocked(0)
	if got, want := order(c), "0/- new/0 9999/0"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

// Covers R4051.
func TestAFlushOutlastsALongEventButNotEndlessRestarts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := unlinked(t)
		l := &link{Client: c, connections: attempts{relay: c.relay}}
		emitAll(t, c.Session("s"), routine)
		failed := make(chan error, 1)
		go func() { failed <- c.Flush(t.Context()) }()
		for connection := range maxRestarts + 1 {
			for range 10 {
				time.Sleep(c.options.Timeout / 2)
				l.advance()
			}
			if hasFailed := len(failed) > 0; hasFailed != (connection == maxRestarts) {
				t.Fatalf("connection %d: failed is %v", connection, hasFailed)
			}
			_ = l.noteOutage(errSilent)
		}
	})
}

func TestAnOldBacklogIsReportedOnceAMinute(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := unlinked(t)
		emitAll(t, c.Session("s"), routine)
		time.Sleep(time.Hour) // an outage
		l := &link{Client: c, progress: progress{connected: time.Now()}}
		var got []string
		for second := 1; second <= 70; second++ {
			time.Sleep(time.Second)
			l.slowdown.noteLimit(map[int]string{30: "50 events per second"}[second], time.Now())
			for _, problem := range l.appendSlowedLocked(nil, time.Now()) {
				got = append(got, fmt.Sprint(second, strings.Contains(problem.Error(), "50 events per second")))
			}
		}
		if fmt.Sprint(got) != "[6 false 66 true]" {
			t.Error(got)
		}
	})
}

func TestASlowOpeningGetsMoreTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := &relay{transport: new(http.Transport)}
		var got []error
		for _, needs := range []time.Duration{25, 25, 25, 1, 25} {
			var err error
			late := make(chan struct{})
			opened := r.limitOpening(func() { close(late) })
			select {
			case <-time.After(needs * time.Second):
			case <-late:
				err = errClosed
			}
			got = append(got, opened(err))
		}
		if want := []error{errSilent, errSilent, nil, nil, errSilent}; fmt.Sprint(got) != fmt.Sprint(want) {
			t.Error(got)
		}
	})
}
