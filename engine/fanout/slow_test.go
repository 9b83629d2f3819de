package fanout_test

import (
	"testing"
	"time"

	"github.com/sluice-relay/sluice/engine/fanout"
	"github.com/sluice-relay/sluice/engine/share"
	"github.com/sluice-relay/sluice/engine/simloop"
)

// A kernel that accepts nothing may still be delivering what it has. Covers R4003.
func TestAcknowledgedBytesAreProgress(t *testing.T) {
	e := simloop.New(simloop.Config{LogEntries: 512, Limits: fanout.Limits{SoftBytes: 100, HardBytes: 1 << 20, StallAfter: 5 * time.Second}})
	all, err := simloop.ParseFilter("all")
	if err != nil {
		t.Fatal(err)
	}
	c := e.Connect("c", 0, 100, false)
	c.Subscribe(&fanout.Sub{ID: "a", Selector: all}, fanout.Plan{})
	e.Loops[0].Run(100)
	shedAfter := func(seconds, ackedBytes int) int64 {
		for range seconds {
			for range 20 {
				e.Append(&simloop.Event{Session: "s"})
			}
			c.Socket.Ack(ackedBytes)
			e.Clock.Advance(1100 * time.Millisecond)
			e.Loops[0].Run(100)
		}
		return c.Member.State().ShedEvents
	}
	if shed := shedAfter(20, 1); shed != 0 {
		t.Errorf("a slow reader has lost %d events", shed)
	}
	if shedAfter(25, 0) == 0 {
		t.Error("a stalled reader has lost nothing")
	}
}

// Covers R420.
func TestStalledMembersShareABudget(t *testing.T) {
	const events, budget = 1000, 1 << 17
	for members, isCapped := range map[int]bool{2: false, 256: true} {
		limits := fanout.Limits{SoftBytes: 100, HardBytes: 1 << 20, StallAfter: 5 * time.Second}
		e := simloop.New(simloop.Config{LogEntries: 2048, Limits: limits})
		for range members {
			e.Connect("c", 0, 150, false).Member.Subscribe(subscription(t, "a", "session:s"), fanout.Plan{}, nil)
		}
		publish := func(session string, from, to int64) {
			for seq := from; seq < to; seq++ {
				ev := event(session, seq)
				ev.Severity = simloop.Notice
				e.Append(ev)
			}
			settle(t, e)
		}
		settle(t, e)
		publish("s", 0, 2)
		publish("s", 2, 4)
		for range 7 {
			e.Clock.Advance(1100 * time.Millisecond)
			settle(t, e)
		}
		publish("s", 4, events)
		publish("other", 0, 1010)
		for _, c := range e.Conns {
			queued := c.Member.QueuedBytes() / 100
			if (queued <= int64(budget/members)+4 && queued < events-4) != isCapped || queued < 256 {
				t.Fatalf("one of %d members has queued %d events", members, queued)
			}
		}
		c := e.Conns[0]
		c.Socket.Room(simloop.Unlimited)
		settle(t, e)
		if got := len(c.Socket.Received()) / 100; got != events {
			t.Errorf("one of %d members got %d events", members, got)
		}
	}
}

// besideCrowd is a reader of the session s, beside a crowd that has the least share once it has stalled.
type besideCrowd struct {
	*simloop.Engine
	t      *testing.T
	reader *simloop.Conn
	seq    int64
}

const crowdLogEntries = 1 << 14

func newBesideCrowd(t *testing.T, softBytes int64, isOfCrowd bool) *besideCrowd {
	limits := fanout.Limits{SoftBytes: softBytes, HardBytes: 1 << 20, StallAfter: 5 * time.Second}
	b := &besideCrowd{Engine: simloop.New(simloop.Config{LogEntries: crowdLogEntries, Limits: limits}), t: t}
	join := func(account *share.Account, filter string) *simloop.Conn {
		c := b.Connect("c", 0, 150, false)
		c.Member.Close()
		c.Member = c.Set.NewMember(&c.Out, payingConn{c, account}, false)
		c.Member.Subscribe(subscription(t, "a", filter), fanout.Plan{}, nil)
		return c
	}
	account := newAccount()
	for range 512 {
		join(account, "session:crowd")
	}
	if !isOfCrowd {
		account = newAccount()
	}
	b.reader = join(account, "session:s")
	settle(t, b.Engine)
	b.publish("crowd", 2, simloop.Debug)
	b.publish("s", 2, simloop.Debug)
	return b
}

// publish appends one batch.
func (b *besideCrowd) publish(session string, count int, severity simloop.Severity) {
	for range count {
		ev := event(session, b.seq)
		ev.Severity = severity
		b.Append(ev)
		b.seq++
	}
	settle(b.t, b.Engine)
}

func (b *besideCrowd) stall() {
	for range 7 {
		b.Clock.Advance(1100 * time.Millisecond)
		settle(b.t, b.Engine)
	}
}

// outlastsTheLog replaces all entries of the log, and reports whether the reader can then catch up.
func (b *besideCrowd) outlastsTheLog() bool {
	for range 20 {
		b.publish("other", crowdLogEntries/16, simloop.Debug)
	}
	b.reader.Socket.Room(simloop.Unlimited)
	settle(b.t, b.Engine)
	return !b.reader.Ended()
}

// Covers R420.
func TestAStalledCrowdLeavesAnotherAccountItsShare(t *testing.T) {
	for _, isOfCrowd := range []bool{false, true} {
		b := newBesideCrowd(t, 100, isOfCrowd)
		b.stall()
		b.publish("s", 1000, simloop.Notice)
		if b.outlastsTheLog() == isOfCrowd {
			t.Errorf("of the crowd: %t, disconnected: %t", isOfCrowd, !isOfCrowd)
		}
	}
}

// Covers R420.
func TestBatchesFromBeforeAStallTakeNoShare(t *testing.T) {
	b := newBesideCrowd(t, 100, true)
	for range 300 {
		b.publish("s", 1, simloop.Debug)
	}
	b.stall()
	b.publish("s", 1, simloop.Notice)
	if !b.outlastsTheLog() {
		t.Error("one notice has disconnected the reader")
	}
}

// Covers R420.
func TestDroppableEventsLeaveRoomInAShare(t *testing.T) {
	b := newBesideCrowd(t, 400_000, true)
	b.stall()
	b.publish("s", 8000, simloop.Debug)
	b.publish("s", 1, simloop.Notice)
	b.reader.Socket.Room(410_000) // its queue, and little more
	settle(t, b.Engine)
	if !b.outlastsTheLog() {
		t.Error("one notice has disconnected the reader")
	}
}

// Many small entries before its cursor can leave the log within one round. Covers R420.
func TestAStalledMemberOutlastsLargeEventsThatFollowSmallOnes(t *testing.T) {
	const logBytes, largeBytes = 4 << 20, 32 << 10
	for _, small := range []int{0, 1000, 1500, 2000, 2500} {
		limits := fanout.Limits{SoftBytes: 100, HardBytes: 1 << 20, StallAfter: 5 * time.Second}
		b := &besideCrowd{Engine: simloop.New(simloop.Config{LogBytes: logBytes, Limits: limits}), t: t}
		b.publish("other", small, simloop.Debug)
		b.reader = b.Connect("c", 0, 150, false)
		b.reader.Member.Subscribe(subscription(t, "a", "session:s"), fanout.Plan{}, nil)
		settle(t, b.Engine)
		b.publish("s", 4, simloop.Debug)
		b.stall()
		b.publish("s", 1, simloop.Notice)
		for bytes := largeBytes; bytes < 2*logBytes; bytes += largeBytes {
			ev := event("s", b.seq)
			ev.Severity, ev.Bytes = simloop.Debug, largeBytes
			b.Append(ev)
			b.seq++
			settle(t, b.Engine)
			if bytes < logBytes/8*3 && b.reader.Member.State().ShedEvents > 0 {
				t.Fatalf("after %d small events: shed with %d bytes behind", small, bytes)
			}
		}
		b.reader.Socket.Room(simloop.Unlimited)
		settle(t, b.Engine)
		if b.reader.Ended() {
			t.Errorf("after %d small events: disconnected", small)
		}
	}
}
