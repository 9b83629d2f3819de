package cluster

import (
	"bytes"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/testrig/natstest"
)

// expectRead pages through a range. first is the trim that Read must report, or 0.
func (r rig) expectRead(from, to, first uint64, want ...string) {
	r.t.Helper()
	var got []string
	var trimmed uint64
	for next := from; next <= to; {
		s, err := r.Read(r.t.Context(), next, to, 64<<10)
		if err != nil || s.Next <= next {
			r.t.Fatalf("Read(%d, %d) returned Next %d and %v", next, to, s.Next, err)
		}
		for _, b := range s.Batches {
			got = append(got, string(bytes.Join(b.Parts, []byte(" "))))
		}
		if s.First > next {
			trimmed = s.First
		}
		next = s.Next
	}
	if !slices.Equal(got, want) || trimmed != first {
		r.t.Errorf("from %d to %d: read %.20q with a trim below %d, want %.20q and %d", from, to, got, trimmed, want, first)
	}
}

// Covers R860.
func TestReadTellsExpiryFromTrim(t *testing.T) {
	t.Parallel()
	cfg := testConfig(natstest.Start(t, 1))
	cfg.TransientAge, cfg.Heartbeat = time.Second, time.Hour
	r := openRig(t, cfg)
	large := strings.Repeat("x", 70<<10) + " " + strings.Repeat("y", 70<<10)
	one, alone, two, three := r.add("one"), r.add("~alone"), r.add("~head two parts"), r.add(large)
	last := r.add("~last")
	check := func() {
		r.expectRead(1, last, 0, "one", "two parts", large)
		r.expectRead(alone, alone, 0)
		r.expectRead(alone, two, 0, "two parts")
		r.expectRead(two, two, 0, "two parts")
		r.expectRead(three, last, 0, large)
		r.expectRead(last, last, 0)
	}
	check()
	for _, number := range []uint64{alone, two - 2, last} {
		r.awaitExpiry(number)
	}
	check()

	before := r.conn.client().Stats().InMsgs
	if r.expectRead(one, one, 0, "one"); r.conn.client().Stats().InMsgs != before+1 {
		t.Errorf("one batch cost %d answers", r.conn.client().Stats().InMsgs-before)
	}
	if _, err := r.Read(t.Context(), last+1, last+9, 1); !errors.Is(err, history.ErrReplaced) {
		t.Errorf("beyond the end, Read returned %v, want ErrReplaced", err)
	}

	r.admin(func(s jetstream.Stream) error { return s.Purge(t.Context(), jetstream.WithPurgeSequence(two)) })
	r.expectRead(one, one, two)
	r.expectRead(one, last, two+1, large)
	r.expectRead(two, two, two+1)
	r.expectRead(two+1, last, 0, large)
	r.disableDirectGet() // only the leader answers
	r.expectRead(one, last, two+1, large)
}
