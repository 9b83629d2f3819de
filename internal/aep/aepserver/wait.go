package aepserver

import (
	"time"

	"github.com/sluice-relay/sluice/engine/loop"
)

// waitReason is what a socket's input waits for. A socket handles one message at
// a time, so it has at most one reason.
type waitReason uint8

const (
	notWaiting waitReason = iota
	forStored             // its earlier events are stored (R803)
	forRoom               // the store accepts events again (R807)
	forRate               // every rate admits the current event (R649, R2400)
	forCatchUp            // this node has the event that a subscription resumes from
	forAnswer             // the current command, roster request or refresh has its outcome, or the event's owner is known
	forClose              // the relay shuts down, and has no history
)

// wait pauses the socket's input until wake is called with the same reason. If msg is not nil,
// it is the current message, which is handled again after the wake. msg is borrowed until
// return. A later call of wait replaces the reason.
func (k *socket) wait(why waitReason, msg []byte) {
	k.waitsFor = why
	if msg != nil {
		k.peer.Postpone(msg)
	} else {
		k.peer.Hold()
	}
}

// wake resumes the socket's input if it waits for that reason. It must not do so
// inside any socket's OnText.
func (k *socket) wake(why waitReason) {
	if k.waitsFor == why {
		k.waitsFor = notWaiting
		k.peer.Release()
	}
}

// PostponeAck implements serve.AckHandler. The reply to a WebSocket Ping or Close frame
// acknowledges all earlier events (R803), so it returns true while any of them is unstored.
// The engine then keeps the frame, and handles it again when the input resumes.
func (k *socket) PostponeAck() bool {
	if k.unstoredBytes > 0 {
		k.wait(forStored, nil)
		return true
	}
	k.s.store.NoteAcknowledged(k.w.Worker, &k.acks)
	return false
}

// after calls f on the loop after d, even if the socket has closed.
func (k *socket) after(d time.Duration, f func()) {
	k.w.Loop().Schedule(&loop.Timer{Fire: f}, k.peer.Now().Add(d))
}

// whenStoreHasRoom calls f on the loop once the store accepts the fleet's events,
// or the socket has closed.
func (k *socket) whenStoreHasRoom(f func()) {
	k.s.store.WhenRoom(k.w.Worker, func() {
		if k.s.store.Accepts(k.fleet) || !k.peer.Receives() {
			f()
		} else {
			k.whenStoreHasRoom(f)
		}
	})
}
