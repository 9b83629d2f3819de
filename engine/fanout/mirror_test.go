package fanout_test

import (
	"bytes"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/engine/fanout"
	"github.com/sluice-relay/sluice/engine/simloop"
	"github.com/sluice-relay/sluice/engine/stream"
)

// state is a table whose changes are entries of the session "rows". An entry's name
// is its key, and its sequence its value.
type state struct {
	*simloop.Engine
	t        *testing.T
	rows     map[string]*stream.Entry
	snapshot *fanout.Snapshot
}

func newState(t *testing.T, cfg simloop.Config, rows int) *state {
	s := &state{Engine: simloop.New(cfg), t: t, rows: map[string]*stream.Entry{}}
	for key := range rows {
		s.change(key)
	}
	return s
}

func (s *state) change(key int) {
	ev := event("rows", int64(s.Log.Next()))
	ev.Name = fmt.Sprint("k", key)
	e := ev.Entry()
	e.Sequenced = false
	s.rows[ev.Name], s.snapshot = e, nil
	s.Log.Append(e)
	s.Waker.Wake()
}

// viewer is a connection with a mirror of the state.
type viewer struct {
	*modelConn
	needsSnapshot bool
	delayMillis   uint16
}

func (s *state) connect(coding fanout.Coding) *viewer {
	v := &viewer{modelConn: &modelConn{Conn: s.Connect("c", 0, simloop.Unlimited, false), coding: coding}}
	if coding.Encoder != nil {
		v.Member.SetCoding(coding)
	}
	return v
}

func (s *state) mirror(v *viewer) {
	if s.snapshot == nil {
		s.snapshot = &fanout.Snapshot{Entries: slices.Collect(maps.Values(s.rows))}
	}
	v.needsSnapshot = false
	v.Member.StartMirror(&fanout.Mirror{
		Selector: subscription(s.t, "", "session:rows").Selector, DelayMillis: v.delayMillis,
		Begin: []byte("[begin]"), Snapshot: []*fanout.Snapshot{s.snapshot}, End: []byte("[end]"),
		Next: s.Log.Next(), Lapsed: func() { v.needsSnapshot = true },
	})
}

// drain lets v read everything, and checks that it then has the state. It returns the
// sequences of v's events, and the number of its snapshots.
func (s *state) drain(v *viewer) (events []int64, snapshots int) {
	s.t.Helper()
	v.Socket.Room(simloop.Unlimited)
	for settle(s.t, s.Engine); v.needsSnapshot; settle(s.t, s.Engine) {
		s.mirror(v)
	}
	frames, _, err := simloop.ParseFrames(v.textBefore(len(v.Socket.Received())))
	if err != nil {
		s.t.Fatal(err)
	}
	got, want := map[string]int64{}, map[string]int64{}
	for _, f := range frames {
		switch key, session, at, _, _ := f.Event(); {
		case f.Text() == "[begin]":
			clear(got)
			snapshots++
		case session == "rows" && at.Seq <= got[key]:
			s.t.Fatalf("%s follows %d", f.Text(), got[key])
		case session == "rows":
			got[key] = at.Seq
		case session != "":
			events = append(events, at.Seq)
		}
	}
	for key, e := range s.rows {
		want[key] = e.Seq
	}
	if !maps.Equal(got, want) || !v.Member.Live() || s.Panics() > 0 {
		s.t.Fatalf("live: %t, with %.300s, want %.300s", v.Member.Live(), fmt.Sprint(got), fmt.Sprint(want))
	}
	return events, snapshots
}

// Covers FANOUT-7, R1126 and R1127. The rows alone exceed every limit many times.
func TestMirrorsConvergeAndCostNoEvent(t *testing.T) {
	if testing.Short() {
		t.Skip("computes for long on one goroutine")
	}
	renewals := 0
	for seed := range uint64(4) {
		random := rand.New(rand.NewPCG(seed, 0))
		s := newState(t, simloop.Config{LogEntries: 1 << 14, Limits: fanout.Limits{
			SoftBytes: 12_000, HardBytes: 20_000, BatchBytes: 2000, WindowBytes: 2000, LagBytes: 1000,
			StallAfter: []time.Duration{0, time.Second}[seed%2],
		}}, 400)
		var viewers []*viewer
		for _, coding := range []fanout.Coding{{}, {}, inBatches, eachAlone, asStream} {
			v := s.connect(coding)
			sub := subscription(t, "a", "session:s")
			sub.DelayMillis = uint16(seed % 3 * 20)
			v.Member.Subscribe(sub, fanout.Plan{}, nil)
			s.mirror(v)
			viewers = append(viewers, v)
		}
		var want []int64
		for range 400 {
			switch v, step := viewers[random.IntN(len(viewers))], random.IntN(10); {
			case step < 3:
				for range random.IntN(80) {
					s.change(random.IntN(400))
				}
			case step == 3 && len(want) < 50:
				ev := event("s", int64(len(want)))
				ev.Severity, want = simloop.Info, append(want, ev.Seq.Seq)
				s.Append(ev)
			case step < 6:
				v.Socket.Room([]int{0, 150, 5000, simloop.Unlimited}[random.IntN(4)])
			case v.needsSnapshot:
				renewals++
				s.mirror(v)
			case step == 6 && random.IntN(8) == 0:
				s.mirror(v)
			default:
				s.Clock.Advance(100 * time.Millisecond)
				settle(t, s.Engine)
			}
		}
		for _, v := range viewers {
			s.drain(v)
			s.Clock.Advance(time.Second)
			if got, _ := s.drain(v); !slices.Equal(got, want) {
				t.Fatalf("seed %d: events %v, want %v", seed, got, want)
			}
		}
	}
	if renewals == 0 {
		t.Error("no mirror has needed a new snapshot")
	}
}

// Covers R1126 and R1127.
func TestRowsThatTurnTheLogOverDisconnectNobody(t *testing.T) {
	for name, block := range map[string]func(*state, *viewer){
		"in the snapshot": func(s *state, v *viewer) { v.Socket.Room(150); s.mirror(v) },
		"live":            func(s *state, v *viewer) { s.mirror(v); settle(t, s.Engine); v.Socket.Stall() },
		"catching up": func(s *state, v *viewer) {
			s.mirror(v)
			settle(t, s.Engine)
			v.Socket.Stall()
			v.Member.Subscribe(subscription(t, "b", "session:other"), fanout.Plan{}, []byte("[ack]"))
		},
	} {
		s := newState(t, simloop.Config{LogEntries: 256, Limits: fanout.Limits{SoftBytes: 5000}}, 10)
		v := s.connect(fanout.Coding{})
		v.Member.Subscribe(subscription(t, "a", "session:s"), fanout.Plan{}, nil)
		block(s, v)
		for i := range 1000 {
			settle(t, s.Engine)
			s.change(i % 10)
		}
		s.Append(event("s", 7))
		settle(t, s.Engine)
		if queued := v.Member.QueuedBytes(); queued > 1200 {
			t.Errorf("%s: %d bytes are queued", name, queued)
		}
		if events, snapshots := s.drain(v); snapshots != 2 || !slices.Equal(events, []int64{7}) {
			t.Errorf("%s: %d snapshots and events %v, want 2 and [7]", name, snapshots, events)
		}
	}
}

// Covers R1128.
func TestEqualMirrorsSharePagesAndBatches(t *testing.T) {
	s := newState(t, simloop.Config{}, 1000)
	var viewers []*viewer
	for range 5 {
		viewers = append(viewers, s.connect(inBatches))
		s.mirror(viewers[len(viewers)-1])
	}
	settle(t, s.Engine)
	wantCompressed(t, s.Engine, 1000)
	before := viewers[0].Socket.Writes
	for key := range 100 {
		s.change(key)
	}
	for _, v := range viewers {
		s.drain(v)
	}
	wantCompressed(t, s.Engine, 1100)
	if groups, writes := s.Sets[0].Groups(), viewers[0].Socket.Writes-before; groups != 1 || writes != 1 {
		t.Errorf("%d groups and %d writes, want one of each", groups, writes)
	}
}

// Covers R1123. The burst is more than twice BatchBytes.
func TestABurstOfRowsIsOneWriteThatEventsPass(t *testing.T) {
	s := newState(t, simloop.Config{}, 0)
	v, reader := s.connect(fanout.Coding{}), s.connect(fanout.Coding{})
	v.delayMillis = 100
	s.mirror(v)
	reader.Member.Subscribe(subscription(t, "a", "session:s"), fanout.Plan{}, nil)
	settle(t, s.Engine)
	before := v.Socket.Writes
	for key := range 3000 {
		s.change(key)
	}
	settle(t, s.Engine)
	s.Append(event("s", 0))
	s.Clock.Advance(time.Second)
	v.Out.Init(orderedSink{v.Socket, func() {
		if reader.Socket.Written == 0 {
			t.Error("the rows are written before the event")
		}
	}})
	if s.drain(v); v.Socket.Writes != before+1 {
		t.Errorf("%d writes, want 1", v.Socket.Writes-before)
	}
}

// orderedSink calls before ahead of each write.
type orderedSink struct {
	fanout.Sink
	before func()
}

func (s orderedSink) Write(p []byte) (int, error) {
	s.before()
	return s.Sink.Write(p)
}

// Covers R1120.
func TestNoRowFollowsTheEndOfAMirror(t *testing.T) {
	for _, room := range []int{150, 1200, simloop.Unlimited} {
		s := newState(t, simloop.Config{}, 10)
		v := s.connect(fanout.Coding{})
		v.Socket.Room(room)
		s.mirror(v)
		for key := range 10 {
			settle(t, s.Engine)
			s.change(key)
		}
		v.Member.StopMirror([]byte("[ack]"))
		s.change(0)
		v.Socket.Room(simloop.Unlimited)
		settle(t, s.Engine)
		if got := v.Socket.Received(); !bytes.HasSuffix(got, []byte("[ack]")) || s.Sets[0].Groups() != 0 {
			t.Errorf("room %d: %d groups, and the output ends with %q", room, s.Sets[0].Groups(), got[len(got)-120:])
		}
	}
}
