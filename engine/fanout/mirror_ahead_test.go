package fanout_test

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/engine/fanout"
	"github.com/sluice-relay/sluice/engine/simloop"
)

// slowLimits are small, so that a few hundred events are a long backlog.
var slowLimits = fanout.Limits{SoftBytes: 12_000, HardBytes: 60_000, BatchBytes: 2000, WindowBytes: 2000, LagBytes: 1000, StallAfter: time.Second}

// publish appends n more events of the session "s", and returns the sequences of all.
func (s *state) publish(seqs []int64, n int) []int64 {
	for range n {
		seq := int64(len(seqs))
		s.Append(event("s", seq))
		seqs = append(seqs, seq)
	}
	settle(s.t, s.Engine)
	return seqs
}

// trickle lets v read 500 bytes, and returns its whole frames so far.
func (s *state) trickle(v *viewer) []simloop.Frame {
	v.Socket.Room(500)
	settle(s.t, s.Engine)
	frames, _, err := simloop.ParseFrames(v.textBefore(len(v.Socket.Received())))
	if err != nil {
		s.t.Fatal(err)
	}
	return frames
}

// bytesUntilChange changes a row, and returns how much v has to read until it has that.
func (s *state) bytesUntilChange(v *viewer) int {
	seq, before := int64(s.Log.Next()), v.Socket.Written
	s.change(0)
	isChange := func(f simloop.Frame) bool {
		_, session, at, _, _ := f.Event()
		return session == "rows" && at.Seq == seq
	}
	for range 1000 {
		if slices.ContainsFunc(s.trickle(v), isChange) {
			return int(v.Socket.Written - before)
		}
	}
	s.t.Fatal("the change does not arrive")
	return 0
}

// Covers R4031 and FANOUT-7.
func TestARowPassesABacklogOfEvents(t *testing.T) {
	for name, c := range map[string]struct {
		events, snapshots int
		then              func(*state, *viewer)
	}{
		"in the queue":     {100, 1, nil},
		"beyond SoftBytes": {400, 1, nil},
		"self-paced":       {800, 1, nil},
		"of a subscription that has ended": {400, 1, func(_ *state, v *viewer) {
			v.Member.Unsubscribe("a", []byte("[ack]"))
		}},
		"before a new subscription": {400, 1, func(_ *state, v *viewer) {
			v.Member.Subscribe(subscription(t, "b", "session:other"), fanout.Plan{}, []byte("[ack]"))
		}},
		"after a new snapshot": {400, 2, (*state).mirror},
	} {
		t.Run(name, func(t *testing.T) {
			s := newState(t, simloop.Config{LogEntries: 1 << 14, Limits: slowLimits}, 3)
			v := s.connect(fanout.Coding{})
			v.Member.Subscribe(subscription(t, "a", "session:s"), fanout.Plan{}, nil)
			s.mirror(v)
			settle(t, s.Engine)
			v.Socket.Stall()
			want := s.publish(nil, c.events)
			if c.then != nil {
				c.then(s, v)
			}
			for v.Socket.Written < 90*int64(c.events) {
				if got := s.bytesUntilChange(v); got > 6000 {
					t.Fatalf("the row waits for %d bytes", got)
				}
			}
			if got, snapshots := s.drain(v); !slices.Equal(got, want) || snapshots != c.snapshots {
				t.Errorf("%d snapshots and the events %v", snapshots, got)
			}
		})
	}
}

// Covers R4031.
func TestARowPassesAReplay(t *testing.T) {
	s := newState(t, simloop.Config{Limits: slowLimits}, 3)
	v := s.connect(fanout.Coding{})
	s.mirror(v)
	want := s.publish(nil, 200)
	v.Socket.Stall()
	v.Member.Subscribe(subscription(t, "a", "session:s"), fanout.Plan{All: true}, nil)
	settle(t, s.Engine)
	if got := s.bytesUntilChange(v); got > 6000 {
		t.Errorf("the row waits for %d bytes", got)
	}
	if got, snapshots := s.drain(v); !slices.Equal(got, want) || snapshots != 1 {
		t.Errorf("%d snapshots and the events %v", snapshots, got)
	}
}

// Covers R1126 and R4031.
func TestRowsThatAreAheadAlternateWithEventsAndThenNeedASnapshot(t *testing.T) {
	s := newState(t, simloop.Config{LogEntries: 1 << 14, Limits: slowLimits}, 3)
	v := s.connect(fanout.Coding{})
	v.Member.Subscribe(subscription(t, "a", "session:s"), fanout.Plan{}, nil)
	s.mirror(v)
	settle(t, s.Engine)
	v.Socket.Stall()
	want := s.publish(nil, 200)
	for i := range 1000 {
		s.change(i % 3)
	}
	var frames []simloop.Frame
	for range 20 {
		frames = s.trickle(v)
	}
	var runs []string
	for _, f := range frames {
		_, session, _, _, _ := f.Event()
		runs = slices.Compact(append(runs, session))
	}
	if len(runs) < 8 {
		t.Errorf("too few turns: %q", runs)
	}
	got, snapshots := s.drain(v)
	if !slices.Equal(got, want) || snapshots != 2 || v.Socket.Written > 50_000 {
		t.Errorf("%d snapshots, %d bytes and the events %v", snapshots, v.Socket.Written, got)
	}
}

// Covers R193 and R4031. drain checks that no row passes an earlier one, or comes twice.
func TestRowsAndEventsKeepTheirOwnOrders(t *testing.T) {
	for seed := range uint64(6) {
		random := rand.New(rand.NewPCG(seed, 1))
		limits := slowLimits
		limits.HardBytes = 20_000
		s := newState(t, simloop.Config{LogEntries: 1 << 14, Limits: limits}, 30)
		var viewers []*viewer
		for _, coding := range []fanout.Coding{{}, {}, inBatches, inBatches, eachAlone, asStream} {
			v := s.connect(coding)
			sub := subscription(t, "a", "session:s")
			sub.DelayMillis = uint16(seed % 2 * 20)
			v.Member.Subscribe(sub, fanout.Plan{}, nil)
			s.mirror(v)
			viewers = append(viewers, v)
		}
		var want []int64
		for range 300 {
			switch v, step := viewers[random.IntN(len(viewers))], random.IntN(20); {
			case step < 4:
				for range random.IntN(10) {
					s.change(random.IntN(30))
				}
			case step < 7:
				want = s.publish(want, random.IntN(40))
			case step < 16:
				v.Socket.Room([]int{0, 150, 3000, 9000, simloop.Unlimited}[random.IntN(5)])
			case v.needsSnapshot || step == 16:
				s.mirror(v)
			case step == 17:
				v.Member.Subscribe(subscription(t, "b", "session:other"), fanout.Plan{}, nil)
			default:
				s.Clock.Advance(10 * time.Millisecond)
				settle(t, s.Engine)
			}
		}
		for _, v := range viewers {
			s.drain(v)
		}
		s.Clock.Advance(time.Second)
		for i, v := range viewers {
			if got, _ := s.drain(v); !slices.Equal(got, want) {
				t.Fatalf("seed %d, viewer %d: %d events, want %d in order", seed, i, len(got), len(want))
			}
		}
	}
}
