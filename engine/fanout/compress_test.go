package fanout_test

import (
	"bytes"
	"testing"

	"github.com/sluice-relay/sluice/engine/fanout"
	"github.com/sluice-relay/sluice/engine/simloop"
)

// codedGroup connects live members with one coding to a loop.
func codedGroup(t *testing.T, e *simloop.Engine, loop, members int, coding fanout.Coding) (conns []*modelConn) {
	t.Helper()
	for range members {
		c := &modelConn{Conn: e.Connect("c", loop, simloop.Unlimited, false), coding: coding}
		if coding.Encoder != nil {
			c.Member.SetCoding(coding)
		}
		c.Member.Subscribe(subscription(t, "a", "all"), fanout.Plan{All: true}, nil)
		conns = append(conns, c)
	}
	settle(t, e)
	return conns
}

// burst appends n events of the given size and returns their frames.
func burst(e *simloop.Engine, n, size int) (text []byte) {
	for range n {
		ev := event("s", int64(e.Log.Next()))
		ev.Bytes = size
		text = append(text, e.Append(ev).Base()...)
	}
	return text
}

func wantText(t *testing.T, c *modelConn, want []byte) {
	t.Helper()
	if got := c.textBefore(len(c.Socket.Received())); !bytes.Equal(got, want) {
		t.Fatalf("got %d bytes: %.300q\nwant %d bytes: %.300q", len(got), got, len(want), want)
	}
}

func wantCompressed(t *testing.T, e *simloop.Engine, want int64) {
	t.Helper()
	var got int64
	for _, s := range e.Sets {
		got += s.Stats().Compressed
	}
	if got != want {
		t.Fatalf("%d events were compressed, want %d", got, want)
	}
}

// Covers R711.
func TestLaggardsGetTheCompressedPassesJoined(t *testing.T) {
	for _, coding := range []fanout.Coding{inBatches, eachAlone, asStream} {
		e := simloop.New(simloop.Config{})
		conns := codedGroup(t, e, 0, 2, coding)
		fast, slow := conns[0].Socket, conns[1].Socket
		slow.Stall()
		var text []byte
		for _, n := range []int{3, 1, 150, 6} {
			text = append(text, burst(e, n, 200)...)
			settle(t, e)
		}
		slow.Writes = 0
		slow.Room(simloop.Unlimited)
		settle(t, e)
		wantText(t, conns[1], text)
		wantCompressed(t, e, 160)
		if !bytes.Equal(slow.Received(), fast.Received()) || slow.Writes != 2 {
			t.Errorf("the laggard got %d bytes in %d writes, want the same %d in 2", slow.Written, slow.Writes, fast.Written)
		}
		if s := e.Sets[0].Stats(); s.Bytes != 2*fast.Written || s.Bytes+s.SavedBytes != int64(2*len(text)) {
			t.Errorf("counters for twice %d bytes sent as %d: %+v", len(text), fast.Written, s)
		}
	}
}

func TestSingleEventIsCompressedOnceForAllLoops(t *testing.T) {
	e := simloop.New(simloop.Config{Loops: 2})
	conns := append(codedGroup(t, e, 0, 2, inBatches), codedGroup(t, e, 1, 2, eachAlone)...)
	text := burst(e, 1, 200)
	settle(t, e)
	wantCompressed(t, e, 1)
	for _, c := range conns {
		wantText(t, c, text)
		if c.Socket.Written >= 100 {
			t.Errorf("an event of 200 bytes took %d", c.Socket.Written)
		}
	}
}

// Covers R710.
func TestAutoCompressesOnlyForLargeGroups(t *testing.T) {
	for _, coding := range []fanout.Coding{inBatches, asStream} {
		coding.MinMembers = fanout.CompressAuto.MinMembers()
		e := simloop.New(simloop.Config{})
		first := codedGroup(t, e, 0, coding.MinMembers-1, coding)[0]
		text := burst(e, 5, 200)
		settle(t, e)
		last := codedGroup(t, e, 0, 1, coding)[0] // replays the five
		wantCompressed(t, e, 0)
		text = append(text, burst(e, 3, 200)...)
		settle(t, e)
		wantCompressed(t, e, 3)
		wantText(t, first, text)
		wantText(t, last, text)
	}
}

// Covers R710.
func TestAutoCompressesOnceForSmallGroupsOnManyLoops(t *testing.T) {
	const loops = 32
	for _, coding := range []fanout.Coding{inBatches, asStream} {
		coding.MinMembers = fanout.CompressAuto.MinMembers()
		e := simloop.New(simloop.Config{Loops: loops})
		conns := codedGroup(t, e, 0, 1, coding)
		text := burst(e, 1, 200)
		settle(t, e)
		wantCompressed(t, e, 0)
		for loop := range loops {
			conns = append(conns, codedGroup(t, e, loop, 2, coding)...)
		}
		for _, n := range []int{1, 5} {
			text = append(text, burst(e, n, 200)...)
			settle(t, e)
		}
		wantCompressed(t, e, 6)
		for _, c := range conns {
			wantText(t, c, text)
			if c.Socket.Written >= int64(len(text)) {
				t.Fatalf("%d bytes were sent as %d", len(text), c.Socket.Written)
			}
		}
	}
}

// Covers R710.
func TestOnCompressesReplayButNoHugeEvent(t *testing.T) {
	for _, coding := range []fanout.Coding{inBatches, asStream} {
		coding.MinMembers = fanout.CompressOn.MinMembers()
		e := simloop.New(simloop.Config{})
		text := append(burst(e, 300, 200), burst(e, 1, 300<<10)...)
		c := codedGroup(t, e, 0, 1, coding)[0]
		text = append(text, burst(e, 1, 300<<10)...)
		settle(t, e)
		wantCompressed(t, e, 300)
		wantText(t, c, text)
	}
}

func TestLongBatchIsCompressedOverSeveralTurns(t *testing.T) {
	e := simloop.New(simloop.Config{})
	c := codedGroup(t, e, 0, 1, inBatches)[0]
	text := burst(e, 80, 1<<10)
	e.Loops[0].Turn(1)
	wantCompressed(t, e, 32)
	settle(t, e)
	wantText(t, c, text)
	if c.Socket.Writes != 1 {
		t.Errorf("%d writes, want 1", c.Socket.Writes)
	}
}

// Two streams follow each other on a connection whose peer reads late.
func TestTrailerCoversTheUnsentTextOfItsOwnStream(t *testing.T) {
	c := simloop.New(simloop.Config{}).Connect("c", 0, 3, false)
	for _, text := range []string{"[first]", "[second]"} {
		c.Member.SetCoding(asStream)
		c.Out.SendBorrowed([]byte(text))
		want := streamEncoder{}.Sum([]byte(text))
		if crc, size := c.Out.EndCoding(); crc != want.CRC || size != want.Size {
			t.Errorf("%s: sum %x of %d bytes, want %+v", text, crc, size, want)
		}
	}
}
