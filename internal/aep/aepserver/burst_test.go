package aepserver

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/test/relaytest"
)

// burst publishes n events of 1 MiB, numbered from 0.
func (r *rig) burst(n int, severity string) {
	r.t.Helper()
	for seq := range uint64(n) {
		r.post(relaytest.Padded("s", seq, severity, 1<<20).JSON())
	}
}

// A reader that takes any bytes at all gets a whole burst, and neither the
// relay's pings nor answers to its own count against it.
func TestR420BurstIsNotShed(t *testing.T) {
	r := newRig(t, 64<<20)
	w := r.socket()
	w.Stall()
	r.burst(11, "info")
	w.say(`{"type":"ping"}`)
	for range 8 {
		r.pass(4 * time.Second)
		w.Room(1)
	}
	w.Room(64 << 20)
	r.publish("s11")
	seqs, rest := kept(t, w.frames())
	if len(seqs) != 12 || !slices.IsSorted(seqs) || !slices.Equal(rest, []string{`{"type":"pong"}`}) {
		t.Errorf("events %v, other frames %q", seqs, rest)
	}
}

// A burst may pass HARD before the relay knows that the reader has stalled.
func TestR422StallAfterBurst(t *testing.T) {
	for severity, want := range map[string]string{"info": "s0 s10 [shed 9]", "notice": ""} {
		r := newRig(t, 64<<20)
		w := r.reconnect("", "")
		w.Stall()
		r.burst(10, severity)
		r.post(notice(10, 0))
		r.counts("right after the burst", 0, 1)
		r.pass(7 * time.Second)
		w.Room(64 << 20)
		r.run()
		w.wantOutline(severity, want)
		if w.Aborted != (severity == "notice") {
			t.Errorf("%s: the connection is %s", severity, w.State())
		}
	}
}

func TestR423OvertakenReaderIsTold(t *testing.T) {
	r := newRig(t, 64<<20)
	socket, stream := r.socket(), r.reconnect("", "")
	socket.Stall()
	stream.Stall()
	r.burst(8, "info")
	r.publish("a0 s8")
	r.turnLog()
	socket.Room(64 << 20)
	stream.Room(64 << 20)
	r.run()
	seqs, rest := kept(t, socket.frames())
	want := `{"type":"closing","reason":"backpressure","delivered":[{"sub":"q","session":"s","epoch":0,"seq":7}]}` +
		" close 1013 backpressure"
	if len(seqs) != 8 || strings.Join(rest, " ") != want {
		t.Errorf("socket: events %v, then %q", seqs, rest)
	}
	stream.wantOutline("stream", "s0 s1 s2 s3 s4 s5 s6 s7 [overrun]")
	if stream.State() != "fin" {
		t.Errorf("the stream is %s, want a regular end", stream.State())
	}
	r.reconnect("", "s:0:7").wantOutline("resumed", "a0 s8 z0")
}

// A stalled reader of debug and info events keeps its connection, however fast
// the log turns over.
func TestR420FloodFasterThanStall(t *testing.T) {
	r := newRig(t, 64<<20)
	w := r.reconnect("", "")
	w.Stall()
	r.burst(8, "info")
	for range 12 {
		r.publish(strings.Repeat("z0 ", 500))
	}
	r.pass(7 * time.Second)
	w.Room(64 << 20)
	r.run()
	r.publish("a0")
	w.wantOutline("stream", "s0 s1 s2 s3 s4 s5 s6 s7 [shed 6000] a0")
}
