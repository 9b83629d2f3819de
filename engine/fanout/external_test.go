package fanout_test

import (
	"fmt"
	"runtime"
	"testing"

	"github.com/sluice-relay/sluice/engine/fanout"
	"github.com/sluice-relay/sluice/engine/simloop"
	"github.com/sluice-relay/sluice/engine/stream"
)

func liveHeap() int64 {
	var m runtime.MemStats
	runtime.GC()
	runtime.GC() // the second one empties the pool of deflaters
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}

// Each member has a filter of its own, so no group shares anything for it. Covers FANOUT-3 and R423.
func TestMemoryForLargeEventsFollowsTheEvents(t *testing.T) {
	const members, size = 40, 300_000
	codings := map[string]fanout.Coding{"plain": {}, "frames": inBatches, "stream": asStream}
	for _, path := range []string{"live", "queue", "log", "buffers"} {
		for name, coding := range codings {
			t.Run(path+"/"+name, func(t *testing.T) {
				e := simloop.New(simloop.Config{Loops: 2, LogEntries: 8})
				var want []byte
				publish := func() {
					for _, size := range []int{100, size, 100, size} {
						ev := event("s", int64(e.Log.Next()))
						ev.Bytes = size
						e.Append(ev)
						want = ev.AppendFrame(want, 1, nil)
						if path == "queue" {
							settle(t, e)
						}
					}
				}
				if path == "buffers" {
					publish()
					for seq := range int64(8) {
						e.Append(event("other", seq))
					}
				}
				var conns []*modelConn
				for i := range members {
					c := &modelConn{Conn: e.Connect("c", i%2, 0, false), coding: coding}
					c.Socket.Forget = i > 0
					if coding.Encoder != nil {
						c.Member.SetCoding(coding)
					}
					sub := subscription(t, "a", fmt.Sprint("session:s|own", i))
					sub.Form = 1
					c.Member.Subscribe(sub, fanout.Plan{All: true}, nil)
					conns = append(conns, c)
				}
				if path == "live" || path == "queue" {
					settle(t, e)
				}
				if path != "buffers" {
					publish()
				}
				before := liveHeap()
				for _, c := range conns {
					c.Socket.Room(5000)
				}
				settle(t, e)
				if grown := liveHeap() - before; grown > members*size/4 {
					t.Errorf("%d members that stand in an event of %d bytes hold %d", members, size, grown)
				}
				conns[0].Socket.Room(simloop.Unlimited)
				settle(t, e)
				wantText(t, conns[0], want)
				if err := conns[0].checkSum(); err != nil {
					t.Error(err)
				}
			})
		}
	}
}

func TestCopyingEndsAtLargeFrameBytes(t *testing.T) {
	for size, want := range map[int]int{stream.LargeFrameBytes - 1: stream.LargeFrameBytes + 199, stream.LargeFrameBytes: 200} {
		e := simloop.New(simloop.Config{})
		burst(e, 1, 100)
		burst(e, 1, size)
		burst(e, 1, 100)
		c := e.Connect("c", 0, 1, false)
		c.Member.Subscribe(subscription(t, "a", "all"), fanout.Plan{All: true}, nil)
		settle(t, e)
		if got := c.Member.CopiedBytes(); got != want {
			t.Errorf("with a frame of %d bytes, %d were copied, want %d", size, got, want)
		}
	}
}

// Covers FANOUT-2.
func TestManySubscriptionsToALargeEventDoNotHoldUpTheLoop(t *testing.T) {
	const subs, size = 64, 100_000
	e := simloop.New(simloop.Config{})
	c := e.Connect("c", 0, simloop.Unlimited, false)
	for i := range subs {
		c.Member.Subscribe(subscription(t, fmt.Sprint(i), "all"), fanout.Plan{}, nil)
	}
	settle(t, e)
	burst(e, 1, size)
	e.Loops[0].Turn(0)
	if got := c.Socket.Written; got == 0 || got > 1<<20+size {
		t.Errorf("one turn wrote %d bytes", got)
	}
	settle(t, e)
	if got := len(frameTexts(t, c)); got != subs {
		t.Errorf("%d frames arrived, want %d", got, subs)
	}
}

func TestAReplayLeavesNoLargeFrameBehind(t *testing.T) {
	e := simloop.New(simloop.Config{})
	burst(e, 10, 1<<20)
	before := liveHeap()
	c := e.Connect("c", 0, simloop.Unlimited, true)
	c.Socket.Forget = true
	sub := subscription(t, "a", "all")
	sub.Form = 1
	c.Member.Subscribe(sub, fanout.Plan{All: true}, nil)
	settle(t, e)
	if grown := liveHeap() - before; !c.Complete || grown > 2<<20 {
		t.Errorf("complete: %v; %d bytes are left", c.Complete, grown)
	}
	runtime.KeepAlive(e)
}

// The copy that saves the writes is reused at once, so no member may keep it.
func TestAGroupGetsLargeAndSmallFramesInOneWrite(t *testing.T) {
	e := simloop.New(simloop.Config{})
	conns := codedGroup(t, e, 0, 3, fanout.Coding{})
	conns[1].Socket.Room(1000)
	var text []byte
	for range 3 {
		text = append(text, burst(e, 1, 100)...)
		text = append(text, burst(e, 1, 70_000)...)
		settle(t, e)
	}
	if writes := conns[0].Socket.Writes; writes != 3 {
		t.Errorf("3 batches took %d writes", writes)
	}
	conns[1].Socket.Room(simloop.Unlimited)
	settle(t, e)
	for _, c := range conns {
		wantText(t, c, text)
	}
}

func TestASmallFrameAfterAHugeOneIsNoShortWrite(t *testing.T) {
	e := simloop.New(simloop.Config{Limits: fanout.Limits{BatchBytes: 4 << 20}})
	codedGroup(t, e, 0, 1, fanout.Coding{})
	burst(e, 1, 1_100_000)
	burst(e, 1, 100)
	settle(t, e)
	if s := e.Sets[0].Stats(); s.Writes != 1 || s.ShortWrite != 0 {
		t.Errorf("%d of %d writes count as short", s.ShortWrite, s.Writes)
	}
}
