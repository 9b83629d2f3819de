package aepserver

import (
	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/internal/aep/entry"
)

const (
	// A socket remembers up to maxDeferredPongs pings that wait for a commit, each with a
	// member t of up to maxDeferredTBytes. A ping beyond either limit pauses the socket's
	// input instead, like any other frame that needs a reply.
	maxDeferredPongs  = 8
	maxDeferredTBytes = 40
	// awaitedBytes is how many bytes of unstored events must precede a ping for it to start a
	// commit at once, instead of waiting up to 25 ms to share a commit with other events. A
	// publisher that sends so much within that time is likely to wait for the pong before it
	// sends more.
	awaitedBytes = 4 << 10
)

// deferredReplies has the replies that a socket will send once its earlier events are stored.
// A pong acknowledges all events before its ping (R803), so it must wait for them. Deferring
// it lets the socket go on reading the events after the ping. Owned by the loop.
type deferredReplies struct {
	pongs []deferredPong // oldest first
	// refusal is an error frame to send after the last deferred pong. If it went first, the
	// client could blame it on a message from before that ping. The socket's input is paused
	// meanwhile, so there is at most one.
	refusal []byte
	// slowed names the rate that an event has waited for since the last pong, if one has.
	slowed string
}

type deferredPong struct {
	after  int32 // the unstored bytes that came before its ping
	tBytes uint8
	t      [maxDeferredTBytes]byte
}

// onPing answers the ping that the worker has just scanned from msg, now or after a commit.
func (k *socket) onPing(msg []byte) {
	t, _ := k.w.scanner.RawMember("t")
	if k.unstoredBytes == 0 {
		k.sendPong(t)
		return
	}
	if k.unstoredBytes >= awaitedBytes {
		k.requestCommit()
	}
	if k.deferred == nil {
		k.deferred = new(deferredReplies)
	}
	if len(k.deferred.pongs) == maxDeferredPongs || len(t) > maxDeferredTBytes {
		k.wait(forStored, msg)
		return
	}
	pong := deferredPong{after: k.unstoredBytes, tBytes: uint8(len(t))}
	copy(pong.t[:], t)
	k.deferred.pongs = append(k.deferred.pongs, pong)
}

// AnswersPending implements serve.PendingHandler.
func (k *socket) AnswersPending() bool { return k.deferred != nil && len(k.deferred.pongs) > 0 }

// replyAfterPongs sends a frame after any deferred pongs.
func (k *socket) replyAfterPongs(frame []byte) {
	if !k.AnswersPending() {
		k.peer.Reply(frame)
		return
	}
	k.deferred.refusal = frame
	k.requestCommit()
	k.wait(forStored, nil)
}

// sendDeferred is called when one of the socket's events, of size storedBytes, has been
// stored. It sends the replies that have no more events to wait for. Counting bytes is enough,
// because a socket's events are stored in order.
func (k *socket) sendDeferred(storedBytes int32) {
	if !k.AnswersPending() {
		return
	}
	deferred := k.deferred
	waiting := deferred.pongs[:0]
	for _, pong := range deferred.pongs {
		pong.after -= storedBytes
		if pong.after > 0 {
			waiting = append(waiting, pong)
			continue
		}
		k.sendPong(pong.t[:pong.tBytes])
	}
	deferred.pongs = waiting
	if len(waiting) == 0 && deferred.refusal != nil {
		k.peer.Reply(deferred.refusal)
		deferred.refusal = nil
	}
}

// noteSlowed makes the next pong name the rate limit that is delaying an event (R4030). That is
// an extension of AEP, so it applies only to a client whose hello has asked for another
// extension: one of the options Senders, Cursor and Heartbeat.
func (k *socket) noteSlowed(limit string) {
	h := k.Greeting.Load()
	if !h.Senders && !h.Cursor && h.Heartbeat == 0 {
		return
	}
	if k.deferred == nil {
		k.deferred = new(deferredReplies)
	}
	k.deferred.slowed = limit
}

// sendPong answers a ping. t is its member of that name as JSON, or empty.
func (k *socket) sendPong(t []byte) {
	if k.ending || k.s.sealed.Load() {
		return // a pong would acknowledge the preceding events
	}
	if len(t) == 0 {
		t = nil
	}
	var scratch [192]byte
	var pong []byte
	if k.Greeting.Load().Cursor { // with it, a publisher can ask later whether its events were lost (R838)
		var cursor [96]byte
		pong = aep.AppendPongWithCursor(scratch[:0], t, k.s.store.Head().Append(cursor[:0]))
	} else {
		pong = aep.AppendPong(scratch[:0], t)
	}
	if k.deferred != nil && k.deferred.slowed != "" {
		pong = aep.WithSlowed(pong, k.deferred.slowed)
		k.deferred.slowed = ""
	}
	k.peer.Reply(entry.TextFrame(pong))
	k.s.store.NoteAcknowledged(k.w.Worker, &k.acks)
}
