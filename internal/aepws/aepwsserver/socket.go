package aepwsserver

import (
	"fmt"
	"time"

	"github.com/sluice-relay/sluice/codec/aepws"
	"github.com/sluice-relay/sluice/codec/wsframe"
	"github.com/sluice-relay/sluice/engine/fanout"
	"github.com/sluice-relay/sluice/engine/serve"
	"github.com/sluice-relay/sluice/internal/auth"
)

const (
	// maxAppends and maxAppendBytes limit a socket's share of the log's queue.
	// Further input waits.
	maxAppends     = 256
	maxAppendBytes = 4 << 20
	// maxReplyBacklog limits a socket's queued output beyond one event. Above it,
	// input waits until the client reads.
	maxReplyBacklog = 256 << 10
	// leaveTime is how long a closing session waits for its pending publishes:
	// half of the one second that B41 allows.
	leaveTime = 500 * time.Millisecond
)

// socket is one aepws connection. It implements serve.ControlHandler and
// subscriber. Owned by its loop.
type socket struct {
	fanout.NoSubscriptions

	// Immutable after construction.
	s    *Surface
	l    *loopState
	conn *serve.Peer

	// Owned by the loop.
	machine      session
	grant        *auth.Grant   // of the token accepted last; never nil once READY
	publisher    *publisher    // nil unless the session is in a named fleet
	check        *tokenCheck   // nil unless a token is being verified
	owner        string        // of the session in the directory
	subscribed   subscriptions // managed by the feed
	unacked      *unackedTable // nil until the feed asks for it
	answers      []*publication
	pending      int   // appends without an answer
	pendingBytes int64 // their size
	busy         int   // those waiting for room in the log's queue

	holding    bool // input is held
	backlogged bool // input is held until the output drains
	waking     bool // in l.waking
	leaving    bool // closeInput is deferred until pending is 0
	closing    bool // the transport sends the close frame itself
	gone       bool

	closeInput inputKind

	reuseLogged bool          // a reused id was logged
	nextLogAt   time.Duration // earliest time to log another refused event
}

// These methods implement subscriber.

func (k *socket) peer() *serve.Peer     { return k.conn }
func (k *socket) session() string       { return k.machine.name() }
func (k *socket) tenant() string        { return k.machine.tenant }
func (k *socket) scope() scope          { return k.s.scopeOf(k.grant) }
func (k *socket) author() *aepws.Author { return k.l.author }
func (k *socket) subs() *subscriptions  { return &k.subscribed }

// inflight returns the session's unackedTable, allocating it on first use.
func (k *socket) inflight() *unackedTable {
	if k.unacked == nil {
		k.unacked = newUnackedTable(k.s.plan)
	}
	return k.unacked
}

// OnText implements serve.SocketHandler: one event of the client.
func (k *socket) OnText(msg []byte) {
	if k.leaving {
		k.s.counts.discarded.Add(1)
		return
	}
	l := k.l
	defer k.contain()
	if err := l.scanner.Scan(msg, &l.envelope); err != nil {
		k.step(&input{kind: inMessageFault, fault: faultNotObject, message: scanFaultText(msg, err)})
		return
	}
	l.inMessage, l.message = true, msg
	k.handle(&l.envelope)
	if !k.leaving {
		k.holdIfOverfull()
	}
}

// contain is deferred for each message. A panic ends only this session (B43).
func (k *socket) contain() {
	k.l.inMessage, k.l.message = false, nil
	if r := recover(); r != nil {
		k.l.w.Loop().CountPanic(r)
		k.step(&input{kind: inInternalFault})
	}
}

// handle asks the session whether it admits an event, and dispatches it.
// session.heartbeat, session.ready and capabilities.changed are ignored.
func (k *socket) handle(e *aepws.Envelope) {
	if why := k.machine.admit(e); why != admitted {
		k.deny(why)
		return
	}
	switch e.Kind {
	case aepws.KindDomain:
		k.publish(e)
	case aepws.KindEventAcknowledged:
		k.acknowledge()
	case aepws.KindEventRejected:
		var r aepws.RejectRequest
		k.l.scanner.ReadReject(e, &r)
		k.l.feed.reject(k, &r)
	case aepws.KindSubscriptionRequested:
		k.subscribe()
	case aepws.KindSubscriptionCancelled:
		k.cancel()
	case aepws.KindCapabilitiesRequested:
		k.sendText(k.l.author.AppendCapabilities(k.l.buf[:0], k.head(), k.capabilities()))
	case aepws.KindSessionError:
		k.record(&action{what: recordClientError})
	case aepws.KindSessionOpened:
		k.open(e)
	case aepws.KindSessionClosed:
		if !k.leave(inClosed) {
			k.step(&input{kind: inClosed})
		}
	}
}

// open passes session.opened to the state machine (B31, B32, B36, B46).
func (k *socket) open(e *aepws.Envelope) {
	var r aepws.OpenRequest
	if fault := k.l.scanner.ReadOpen(e, &r); fault != nil {
		e.Faults = append(e.Faults, *fault)
		k.deny(denyEnvelope)
		return
	}
	in := input{
		kind: inOpen, wrongVersion: r.UnsupportedVersion,
		session: string(r.SessionID), tenant: string(r.TenantID),
		hasHeartbeat: r.HasHeartbeat, heartbeat: time.Duration(r.HeartbeatMillis) * time.Millisecond,
	}
	if k.s.tokens.Enabled() && r.Token != nil && !k.prove(string(r.Token), &in) {
		return
	}
	k.step(&in)
}

// OnBinary implements serve.SocketHandler (B11).
func (k *socket) OnBinary([]byte) {
	k.step(&input{kind: inMessageFault, fault: faultBinary})
}

// OnPong implements serve.ControlHandler (B37).
func (k *socket) OnPong() { k.step(&input{kind: inPong}) }

// OnPeerClose implements serve.ControlHandler (B42). The connection echoes the
// code.
func (k *socket) OnPeerClose(code int) {
	k.closing = true
	k.step(&input{kind: inPeerClose, closeCode: uint16(code)})
}

// OnFault implements serve.ControlHandler (B12 to B14, B16).
func (k *socket) OnFault(err *wsframe.Error) (last []byte) {
	fault := faultFrame
	switch err {
	case wsframe.ErrFragmented:
		fault = faultFragment
	case wsframe.ErrTextUTF8, wsframe.ErrCloseReasonUTF8:
		fault = faultUTF8
	case wsframe.ErrMessageTooBig:
		fault = faultTooBig
		k.logRefusedSession(fmt.Sprintf("message is larger than %d bytes (%s)", k.s.cfg.MaxMessageBytes, k.LimitSetting()))
	}
	k.closing = true
	before := len(k.l.finalFrames)
	k.step(&input{kind: inMessageFault, fault: fault})
	last = k.l.finalFrames[before:]
	k.l.finalFrames = k.l.finalFrames[:before]
	return append([]byte(nil), last...)
}

// OnTimer implements serve.StreamHandler: the session's timer (B37, B39, B40),
// or the end of waiting for answers.
func (k *socket) OnTimer() {
	if k.leaving {
		k.finishLeaving()
		return
	}
	if k.conn.WasPaused() || k.holding {
		k.step(&input{kind: inPong}) // the held input may contain one
	}
	if k.conn.WasBusy(k.machine.heartbeat) {
		k.step(&input{kind: inPong, presumed: true})
	}
	k.step(&input{kind: inTick})
}

// AnswersPending implements serve.PendingHandler.
func (k *socket) AnswersPending() bool { return k.pending > 0 || len(k.answers) > 0 }

// OnDrained implements serve.StreamHandler.
func (k *socket) OnDrained() {
	if k.backlogged {
		k.backlogged = false
		k.wake()
	}
	k.l.feed.drained(k)
}

// holdIfOverfull holds input while the socket has too many pending appends or
// unsent replies.
func (k *socket) holdIfOverfull() {
	if !k.backlogged && k.conn.QueuedBytes() > k.s.cfg.MaxMessageBytes+maxReplyBacklog {
		k.backlogged = true
		k.conn.NotifyDrained()
	}
	if !k.holding && k.overfull() && !k.gone {
		k.holding = true
		k.s.counts.held.Add(1)
		k.conn.Hold()
	}
}

// overfull reports whether input has to wait.
func (k *socket) overfull() bool {
	return k.check != nil || k.backlogged || k.busy > 0 || k.pending >= maxAppends || k.pendingBytes >= maxAppendBytes
}

// wake schedules the release of held input for the loop's next turn.
func (k *socket) wake() {
	if k.holding && !k.waking {
		k.waking = true
		k.l.waking = append(k.l.waking, k)
		k.l.w.Loop().Wake()
	}
}
