package fanout_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/engine/fanout"
	"github.com/sluice-relay/sluice/engine/simloop"
	"github.com/sluice-relay/sluice/engine/stream"
)

// stalledCrowd has a stalled member for each filter. They have left their groups at different
// positions, during a burst of burstEvents in the session s.
func stalledCrowd(t *testing.T, logEntries int, filters ...string) *besideCrowd {
	limits := fanout.Limits{SoftBytes: 100, HardBytes: 1000, StallAfter: 5 * time.Second}
	b := &besideCrowd{Engine: simloop.New(simloop.Config{LogEntries: logEntries, Limits: limits}), t: t}
	for i, filter := range filters {
		b.Connect("c", 0, 150+100*i, false).Member.Subscribe(subscription(t, "a", filter), fanout.Plan{}, nil)
	}
	settle(t, b.Engine)
	for range burstEvents {
		b.publish("s", 1, simloop.Debug)
	}
	b.stall()
	return b
}

const burstEvents = 100

// wake lets a stalled member read. It must get its events in order, all the given notices among
// them, and the exact count of the others.
func (b *besideCrowd) wake(c *simloop.Conn, events int, notices []int64) {
	b.t.Helper()
	shed := int(c.Member.State().ShedEvents)
	c.Socket.Room(simloop.Unlimited)
	settle(b.t, b.Engine)
	got, last := 0, int64(-1)
	for _, text := range frameTexts(b.t, c) {
		_, name, isEvent := strings.Cut(text, " n")
		if !isEvent {
			continue
		}
		var seq int64
		if _, err := fmt.Sscanf(name, "%d]", &seq); err != nil || seq <= last {
			b.t.Fatalf("%s follows event %d", text, last)
		}
		got++
		last = seq
		if len(notices) > 0 && notices[0] == seq {
			notices = notices[1:]
		}
	}
	if got+shed != events || len(notices) > 0 || !c.Member.Live() {
		b.t.Errorf("of %d events, %d came and %d were shed; %d notices are missing; disconnected: %v", events, got, shed, len(notices), c.Reason)
	}
}

// Covers R420.
func TestStalledMembersWithEqualFiltersShareTheirWalkOfTheLog(t *testing.T) {
	if testing.Short() {
		t.Skip("computes for long on one goroutine")
	}
	const members, rounds, events = 64, 24, 1000
	for _, hasNotices := range []bool{false, true} {
		b := stalledCrowd(t, 8192, slices.Repeat([]string{"session:s"}, members)...)
		var notices []int64
		for round := range rounds {
			b.publish("s", events-1, simloop.Debug)
			severity := simloop.Debug
			if hasNotices && round%4 == 0 {
				severity = simloop.Notice
				notices = append(notices, b.seq)
			}
			b.publish("s", 1, severity)
		}
		// Each member reads up to the end of its first block alone.
		if tested := b.Sets[0].Stats().Tested; tested > 2*rounds*events+members*stream.BlockEntries {
			t.Errorf("%d members have tested %d entries for %d events", members, tested, rounds*events)
		}
		if n := b.Sets[0].Stretches(); n > 0 {
			t.Errorf("an idle set keeps %d stretches", n)
		}
		for _, c := range b.Conns {
			b.wake(c, burstEvents+rounds*events, notices)
		}
	}
}

// Covers R420.
func TestStalledMembersWithDifferentFiltersKeepTheirOwnCounts(t *testing.T) {
	const rounds = 24
	b := stalledCrowd(t, 8192, "session:s", "session:s|t", "session:s", "session:s|t")
	var notices []int64
	for round := range rounds {
		b.publish("s", 600, simloop.Debug)
		b.publish("t", 400, simloop.Debug)
		if round%4 == 0 {
			notices = append(notices, b.seq)
			b.publish("t", 1, simloop.Notice)
		}
	}
	for i := 0; i < len(b.Conns); i += 2 {
		b.wake(b.Conns[i], burstEvents+rounds*600, nil)
		b.wake(b.Conns[i+1], burstEvents+rounds*1000+len(notices), notices)
	}
}

func TestStalledMembersLookUpEachBlockOfOtherEventsOnce(t *testing.T) {
	if testing.Short() {
		t.Skip("computes for long on one goroutine")
	}
	const members, logEntries = 32, 1 << 16 // postings are built only if many ask for them
	b := stalledCrowd(t, logEntries, slices.Repeat([]string{"session:s"}, members)...)
	for range 2 {
		b.publish("other", logEntries/4, simloop.Debug)
	}
	const blocks = logEntries / 2 / stream.BlockEntries
	if n := b.Sets[0].Stats().Lookups; n == 0 || n > members*blocks {
		t.Errorf("%d members have made %d lookups in %d blocks", members, n, blocks)
	}
}
