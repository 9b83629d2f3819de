package aepserver

import (
	"slices"
	"strings"
	"testing"
	"time"
)

// A reader that is served from the log gets its whole backlog before an orderly
// end, and none of it once its token is revoked.
func TestR422EndOfPacedReader(t *testing.T) {
	const all = "s0 s1 s2 s3 s4 s5 s6 s7 s8 s9"
	for name, c := range map[string]struct {
		end          func(r *rig, socket *wire)
		events       int
		last, stream string
	}{
		"unsubscribe": {
			func(r *rig, socket *wire) { socket.say(`{"type":"unsubscribe","id":"q"}`) },
			10, `"unsubscribed"`, all,
		},
		"shutdown":   {func(r *rig, _ *wire) { r.worker.Shutdown(); r.pass(tick) }, 10, "close 1001", all + " [shutting-down]"},
		"revocation": {func(r *rig, _ *wire) { r.setTokens("new") }, 0, "close 1008", "[token-revoked]"},
	} {
		r := newRig(t, 64<<20)
		r.setTokens("old")
		socket := r.socketWith("old", helloText, `{"type":"subscribe","id":"q"}`)
		stream, emitter := r.reconnect("access_token=old", ""), r.socketWith("old", helloText)
		socket.frames()
		socket.Stall()
		stream.Stall()
		for seq := range 10 {
			emitter.say(notice(seq, 1<<20))
		}
		c.end(r, socket)
		socket.Room(64 << 20)
		stream.Room(64 << 20)
		r.run()
		seqs, rest := kept(t, socket.frames())
		if len(seqs) != c.events || !slices.IsSorted(seqs) || len(rest) == 0 || !strings.Contains(rest[len(rest)-1], c.last) {
			t.Errorf("%s: socket got events %v, then %q", name, seqs, rest)
		}
		stream.wantOutline(name, c.stream)
	}
}

// A page that drops after a later event resumes behind the shed ones, so it must
// have been told by then.
func TestR424aNoticePrecedesLaterEvents(t *testing.T) {
	for _, events := range []int{2, 10} { // live, and served from the log
		r := newRig(t, 64<<20)
		w := r.reconnect("notices=1", "")
		w.Stall()
		r.burst(events, "info")
		r.post(notice(10, 0))
		r.pass(7 * time.Second)
		r.publish("a0")
		r.post(notice(11, 0))
		w.Room(64 << 20)
		r.run()
		if got := w.outline(); strings.Count(got, "event: shed") != 1 || !strings.Contains(got[strings.Index(got, "[shed"):], " s10 ") {
			t.Errorf("%d events: %q", events, got)
		}
	}
}
