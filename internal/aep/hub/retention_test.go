package hub_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/engine/session"
	"github.com/sluice-relay/sluice/internal/testrig/aeptest"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

// Covers R164.
func TestOneSessionTooMany(t *testing.T) {
	r := aeptest.NewRig(t, 64<<20)
	log := r.RecordWarnings()
	for seq := range 20 {
		for _, session := range "abcdefghijk" {
			r.Publish(fmt.Sprintf("%c%d", session, seq))
		}
	}
	if n := r.Hub.All()[0].Buffers.Events(); n < 9*19 {
		t.Errorf("%d of 220 events are held", n)
	}
	if n := strings.Count(log.String(), "raise AEP_MAX_SESSIONS"); n != 2 || !strings.Contains(log.String(), "limit=10") {
		t.Errorf("want one warning for evictions and one for returns:\n%s", log)
	}
	if c := r.Surface.Counters(); c.SessionsReturned < 19 || c.SessionsEvicted != c.SessionsReturned+1 {
		t.Errorf("%d sessions evicted, %d returned", c.SessionsEvicted, c.SessionsReturned)
	}
}

// Covers R161.
func TestReusedID(t *testing.T) {
	r := aeptest.NewRig(t, 64<<20)
	log := r.RecordWarnings()
	f := func(e relaytest.Event, conflicts int64, lines int) {
		t.Helper()
		e.ID = "same"
		r.Post(e.JSON())
		if n := r.Surface.Counters().IDConflicts; n != conflicts {
			t.Errorf("%+v: %d conflicts, want %d", e, n, conflicts)
		}
		if strings.Count(log.String(), "id=same") != lines {
			t.Errorf("%+v: want %d lines:\n%s", e, lines, log)
		}
	}
	f(relaytest.Event{Session: "a"}, 0, 0)
	f(relaytest.Event{Session: "a"}, 0, 0)
	f(relaytest.Event{Session: "a", Severity: "error"}, 1, 1)
	f(relaytest.Event{Session: "a", Seq: 1}, 2, 1)
	f(relaytest.Event{Session: "b"}, 2, 1)
	f(relaytest.Event{Session: "b", Seq: 1}, 3, 2)
}

// Covers R175.
func TestTrimmingIsReported(t *testing.T) {
	r := aeptest.NewRig(t, 64<<20)
	log := r.RecordWarnings()
	buffers := session.New(session.Config{EventsPerSession: 1000, Sessions: 10, Bytes: 65536}, r.Config.Events)
	r.Hub.All()[0].Buffers = buffers
	for seq := range 100 {
		r.Post(aeptest.Notice(seq, 2000))
	}
	if strings.Count(log.String(), "raise AEP_BUFFER_BYTES") != 1 || !strings.Contains(log.String(), "limit=65536") {
		t.Errorf("want one warning:\n%s", log)
	}
	if n := r.Surface.Counters().EventsTrimmed; n+buffers.Events() != 100 {
		t.Errorf("of 100 events, %d are trimmed and %d held", n, buffers.Events())
	}
}
