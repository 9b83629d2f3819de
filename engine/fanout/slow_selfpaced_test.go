package fanout_test

import (
	"testing"
	"time"

	"github.com/sluice-relay/sluice/engine/fanout"
	"github.com/sluice-relay/sluice/engine/simloop"
)

// The backlog of stalled members is worked off over many short turns, and every
// event is either delivered or counted.
func TestStalledBacklogInShortTurns(t *testing.T) {
	if testing.Short() {
		t.Skip("computes for long on one goroutine")
	}
	e := simloop.New(simloop.Config{
		LogEntries: 8192, Limits: fanout.Limits{SoftBytes: 100, HardBytes: 200, BatchBytes: 50, StallAfter: 5 * time.Second},
	})
	all, err := simloop.ParseFilter("all")
	if err != nil {
		t.Fatal(err)
	}
	l := e.Loops[0]
	for range 2 {
		c := e.Connect("c", 0, simloop.Unlimited, false)
		c.Subscribe(&fanout.Sub{ID: "a", Selector: all}, fanout.Plan{})
		l.Run(100)
		c.Socket.Stall()
	}
	const rounds, events = 10, 1500
	for range rounds {
		for range events {
			e.Append(&simloop.Event{Session: "s"})
		}
		e.Clock.Advance(1100 * time.Millisecond)
		for turns := 0; l.Turn(1); turns++ {
			if turns > 10_000 {
				t.Fatal("the loop makes no progress")
			}
		}
	}
	for _, c := range e.Conns {
		shed := int(c.Member.State().ShedEvents)
		c.Socket.Room(simloop.Unlimited)
		l.Run(1000)
		frames, _, err := c.Frames()
		got := len(frames) - 2 // without subscribed and shed
		if err != nil || shed == 0 || got+shed != rounds*events || !c.Member.Live() {
			t.Errorf("%d delivered, %d shed, disconnected %v: %v", got, shed, c.Reason, err)
		}
	}
}

// leastShare is what each of a besideCrowd's stalled members may copy.
const leastShare = 256

// stallInBurst returns a reader of the crowd that has stalled with a full queue, and for which
// the log then holds further events. Its queue has so many notices beyond SoftBytes, and some
// within. It also returns the numbers of all notices.
func stallInBurst(t *testing.T, beyond int) (b *besideCrowd, notices []int64) {
	b = newBesideCrowd(t, 100_000, true)
	publishNotices := func(count int) {
		for i := range int64(count) {
			notices = append(notices, b.seq+i)
		}
		b.publish("s", count, simloop.Notice)
	}
	publishNotices(500)
	b.publish("s", 2000, simloop.Debug)
	publishNotices(beyond)
	for range 9 {
		b.publish("s", 1000, simloop.Debug)
	}
	b.stall()
	return b, notices
}

// Covers R420.
func TestSheddingAQueueCopiesAtMostAShare(t *testing.T) {
	if testing.Short() {
		t.Skip("computes for long on one goroutine")
	}
	for beyond, isShed := range map[int]bool{0: true, leastShare: true, leastShare + 1: false} {
		b, notices := stallInBurst(t, beyond)
		notices = append(notices, b.seq)
		b.publish("s", 1, simloop.Notice)
		events := int(b.seq) - 2 // without the crowd's
		b.publish("other", crowdLogEntries/2, simloop.Debug)
		m := b.reader.Member
		wantCopies := 0
		if isShed {
			wantCopies = beyond + 1
		}
		if m.CopiedRecords() != wantCopies || (m.QueuedBytes() < 200_000) != isShed {
			t.Errorf("%d notices: %d records are copied, and %d bytes queued", beyond, m.CopiedRecords(), m.QueuedBytes())
		}
		b.wake(b.reader, events, notices)
	}
}

// Covers R420.
func TestAMemberWhoseQueueStaysWholeIsOvertakenOnlyAtANotice(t *testing.T) {
	if testing.Short() {
		t.Skip("computes for long on one goroutine")
	}
	for _, c := range []struct {
		beyond int
		next   simloop.Severity
		want   fanout.DisconnectReason
	}{
		{leastShare, simloop.Notice, 0},
		{leastShare + 1, simloop.Debug, 0},
		{leastShare + 1, simloop.Notice, fanout.DisconnectOverrun},
	} {
		b, _ := stallInBurst(t, c.beyond)
		b.publish("s", 1, c.next)
		b.outlastsTheLog()
		if b.reader.Reason != c.want {
			t.Errorf("%d notices, then severity %d: disconnected: %v", c.beyond, c.next, b.reader.Reason)
		}
	}
}
