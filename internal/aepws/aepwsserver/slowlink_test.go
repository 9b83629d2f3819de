package aepwsserver

import (
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

// The kernel has no room for a long time, but the peer keeps taking what it holds.
// Covers B60 and R4003.
func TestSlowReaderLosesNothing(t *testing.T) {
	r := newFeedRig(t, feedConfig{sendQueue: 10})
	n := r.open().subscribed(bestEffort)
	n.only(0)
	r.publishMany(100, eventOf{})
	for range 10 {
		r.passTime(stallTime / 2)
		n.Ack(1)
	}
	n.Room(-1)
	r.run()
	n.want("B60", numbers(1, 100)...)
}

// A session outlives its deadline while a transfer delays the Pong, and ends within
// three intervals once the transfer has stopped. Covers B37 and R4004.
func TestPongBehindATransfer(t *testing.T) {
	const rounds, pieceBytes = 8, 5000
	message := clientFrame(relaytest.OpText, strings.Repeat(" ", (rounds+1)*pieceBytes))
	for name, advance := range map[string]func(w *wire, round int){
		"download": func(w *wire, _ int) { w.Ack(1) },
		"upload":   func(w *wire, round int) { w.say(message[round*pieceBytes:][:pieceBytes]) },
	} {
		r := newRig(t, rigConfig{settings: second})
		w := r.open("s")
		timedOut := func() bool { return strings.Contains(string(w.Received()), "session_timeout") }
		r.pass(time.Second / 2)
		for round := range rounds {
			r.pass(time.Second)
			advance(w, round)
		}
		if timedOut() {
			t.Errorf("%s: the session has ended during the transfer", name)
		}
		r.pass(3 * time.Second)
		if !timedOut() {
			t.Errorf("%s: the session outlasts a dead peer", name)
		}
	}
}
