package netloop

import (
	"strings"
	"testing"
	"time"
)

// A connection whose input is slow to handle gets one read in each round of the
// reactor. The turn that it asks for comes in the next round, before or after
// that round's read.
func TestSlowInputYieldsAfterEachRead(t *testing.T) {
	const total = 16 * readBytes
	done := make(chan int, 1)
	var got, sinceTurn, most int
	s := serve(t, Config{}, with(nil, func(p *peer) {
		p.data = func(p *peer, b []byte) {
			time.Sleep(shareTime)
			_ = p.l.Post(func() { sinceTurn = 0 })
			sinceTurn += len(b)
			most = max(most, sinceTurn)
			if got += len(b); got == total {
				done <- most
			}
		}
	}))
	onLoop(t, s.Loops()[0], func() {}) // the ring at the start is over
	send(t, s.dial(t), strings.Repeat("a", total))
	if n := recv(t, "all input", done); n > 2*readBytes {
		t.Errorf("%d bytes were handled between two turns", n)
	}
}
