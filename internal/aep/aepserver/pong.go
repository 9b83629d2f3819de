package aepserver

import (
	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/internal/aep/entry"
)

const (
	// Beyond maxOwedPongs, or with a longer t than maxOwedTBytes, a ping holds up the
	// socket's input like any other frame.
	maxOwedPongs  = 8
	maxOwedTBytes = 40
	// awaitedBytes is how much a ping must confirm to end the wait for a shared commit.
	// Whoever sends that much in 25 ms is likely to wait for the pong before sending more.
	awaitedBytes = 4 << 10
)

// owedReplies is what a socket answers once earlier events are stored. A pong acknowledges
// those (R803), but the events behind the ping need not wait for it. Owned by the loop.
type owedReplies struct {
	pongs []owedPong // oldest first
	// refusal follows the last pong, because a client may take it for the answer to
	// what it sent after that ping. Input is held meanwhile, so there is only one.
	refusal []byte
	// slowed names the rate that an event has waited for since the last pong, if one has.
	slowed string
}

type owedPong struct {
	after  int32 // the unstored bytes that came before its ping
	tBytes uint8
	t      [maxOwedTBytes]byte
}

// onPing answers the ping that the worker has just scanned from msg, now or after a commit.
func (k *socket) onPing(msg []byte) {
	t, _ := k.w.scanner.RawMember("t")
	if k.unstoredBytes == 0 {
		k.sendPong(t)
		return
	}
	if k.unstoredBytes >= awaitedBytes {
		k.hurryCommit()
	}
	if k.owed == nil {
		k.owed = new(owedReplies)
	}
	if len(k.owed.pongs) == maxOwedPongs || len(t) > maxOwedTBytes {
		k.wait(forStored, msg)
		return
	}
	pong := owedPong{after: k.unstoredBytes, tBytes: uint8(len(t))}
	copy(pong.t[:], t)
	k.owed.pongs = append(k.owed.pongs, pong)
}

// AnswersPending implements serve.PendingHandler.
func (k *socket) AnswersPending() bool { return k.owed != nil && len(k.owed.pongs) > 0 }

// replyAfterPongs sends a frame, but not before the pongs that are owed.
func (k *socket) replyAfterPongs(frame []byte) {
	if !k.AnswersPending() {
		k.peer.Reply(frame)
		return
	}
	k.owed.refusal = frame
	k.hurryCommit()
	k.wait(forStored, nil)
}

// sendOwed sends what has waited for an event of that size. A socket's events are stored in order.
func (k *socket) sendOwed(storedBytes int32) {
	if !k.AnswersPending() {
		return
	}
	owed := k.owed
	waiting := owed.pongs[:0]
	for _, pong := range owed.pongs {
		pong.after -= storedBytes
		if pong.after > 0 {
			waiting = append(waiting, pong)
			continue
		}
		k.sendPong(pong.t[:pong.tBytes])
	}
	owed.pongs = waiting
	if len(waiting) == 0 && owed.refusal != nil {
		k.peer.Reply(owed.refusal)
		owed.refusal = nil
	}
}

// noteSlowed has the next pong name the rate that an event waits for (R4030). A client that
// has asked for none of these extensions gets only the pongs of AEP.
func (k *socket) noteSlowed(limit string) {
	h := k.Greeting.Load()
	if !h.Senders && !h.Cursor && h.Heartbeat == 0 {
		return
	}
	if k.owed == nil {
		k.owed = new(owedReplies)
	}
	k.owed.slowed = limit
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
	if k.owed != nil && k.owed.slowed != "" {
		pong = aep.WithSlowed(pong, k.owed.slowed)
		k.owed.slowed = ""
	}
	k.peer.Reply(entry.TextFrame(pong))
	k.s.store.NoteAcknowledged(k.w.Worker, &k.pace)
}
