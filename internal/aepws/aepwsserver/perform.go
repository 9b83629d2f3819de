package aepwsserver

import (
	"context"
	"log/slog"

	"github.com/sluice-relay/sluice/codec/aepws"
	"github.com/sluice-relay/sluice/codec/wsframe"
	"github.com/sluice-relay/sluice/engine/serve"
	"github.com/sluice-relay/sluice/internal/auth"
)

var pingFrame = wsframe.AppendPing(nil, nil)

// step feeds an input to the state machine and performs the resulting actions.
func (k *socket) step(in *input) {
	l := k.l
	do := l.actions
	l.actions = nil // a nested step allocates its own slice
	k.machine, do = k.machine.step(in, l.now(), do[:0])
	for i := range do {
		k.perform(&do[i])
	}
	clear(do)
	l.actions = do[:0]
}

func (k *socket) perform(a *action) {
	l := k.l
	switch a.kind {
	case actSendReady:
		k.sendText(l.author.AppendReady(l.buf[:0], k.head(), k.capabilities()))
	case actSendClosed:
		k.sendText(l.author.AppendClosed(l.buf[:0], k.head(), a.reason))
	case actSendError:
		if a.code != aepws.SessionTimeout {
			k.logRefusedSession(a.reason)
		}
		x := aepws.Error{Code: a.code, Message: a.reason}
		k.sendText(l.author.AppendError(l.buf[:0], k.head(), x))
	case actSendRejected:
		k.deny(a.denial)
	case actSendHeartbeat:
		k.sendText(l.author.AppendHeartbeat(l.buf[:0], k.head()))
	case actSendPing:
		k.conn.Urgent(pingFrame)
	case actClose:
		if !k.closing {
			k.conn.CloseSocket(int(a.closeCode), "", serve.CloseTimeout)
		}
	case actEndSubscriptions:
		l.feed.closed(k)
	case actRegister:
		k.register(a)
	case actUnregister:
		k.s.holders.close(sessionKey{k.owner, a.tenant, a.session}, k)
	case actSetTimer:
		k.conn.SetTimer(a.at - l.now())
	case actStopTimer: // a spurious tick is harmless
	case actRecord:
		k.record(a)
	}
}

// record counts and logs a change in the session. Only internal faults are
// logged above debug level (B42).
func (k *socket) record(a *action) {
	k.s.counts.records[a.what].Add(1)
	k.noteEnd(a.what)
	level := slog.LevelDebug
	if a.what == recordInternalFault {
		level = slog.LevelError
	}
	ctx, log := context.Background(), k.s.parts.Log
	if !log.Enabled(ctx, level) {
		return
	}
	log.Log(ctx, level, "aepws session", "what", a.what.String(), "session", k.machine.name(), "remote", k.conn.RemoteAddr(), "code", a.closeCode)
}

// head returns the header for an outgoing event, which replies to the current
// message if there is one.
func (k *socket) head() aepws.Head {
	now := k.l.w.Loop().Now()
	if k.l.inMessage {
		return k.l.envelope.Answer(k.machine.name(), now)
	}
	return aepws.Head{Now: now, SessionID: k.machine.name()}
}

// capabilities returns what the relay declares to this session (B35).
func (k *socket) capabilities() *aepws.Capabilities {
	cfg := &k.s.cfg
	return &aepws.Capabilities{
		MaxPayloadBytes:    cfg.MaxMessageBytes,
		HeartbeatMillis:    int(k.machine.heartbeat.Milliseconds()),
		ReplayWindow:       cfg.RetentionAge,
		MaxRetentionEvents: cfg.RetentionEvents,
		AuthRequired:       k.s.sessions.tokenRequired,
	}
}

// sendText sends an event that was built in l.buf. If the transport is already
// closing, the frame is kept for OnFault to return.
func (k *socket) sendText(text []byte) {
	k.l.buf = text[:0]
	if cap(text) > maxReplyBacklog {
		k.l.buf = nil
	}
	if k.closing {
		k.l.finalFrames = wsframe.AppendText(k.l.finalFrames, text)
		return
	}
	k.conn.Send(textFrame(text))
}

// reject answers the current message with event.rejected.
func (k *socket) reject(x aepws.Error) {
	k.noteRejected(x.Message)
	h := k.head()
	k.sendText(k.l.author.AppendRejected(k.l.buf[:0], h, h.CausationID, x, nil))
}

func (k *socket) currentCause() cause {
	h := k.head()
	return cause{id: h.CausationID, correlation: h.CorrelationID}
}

func (k *socket) subscribe() {
	l, req := k.l, new(aepws.FilterRequest)
	if fault := l.scanner.ReadFilter(&l.envelope, k.machine.tenant, l.w.Loop().Now(), req); fault != nil {
		k.sendText(l.author.AppendSubscriptionRejected(l.buf[:0], k.head(), req.Raw, fault.Answer()))
		return
	}
	if !k.grant.Can(auth.Observe) {
		k.sendText(l.author.AppendSubscriptionRejected(l.buf[:0], k.head(), req.Raw, missingRight(auth.Observe)))
		return
	}
	k.logIgnored(req.Ignored)
	l.feed.subscribe(k, req, k.currentCause())
}

func (k *socket) cancel() {
	id, fault := k.l.scanner.ReadCancel(&k.l.envelope)
	if fault != nil {
		k.reject(fault.Answer())
		return
	}
	k.l.feed.cancel(k, string(id), k.currentCause())
}

func (k *socket) acknowledge() {
	var r aepws.AckRequest
	if fault := k.l.scanner.ReadAck(&k.l.envelope, &r); fault != nil {
		k.reject(fault.Answer())
		return
	}
	k.l.feed.acknowledge(k, &r)
}

// register claims the session in the directory and notifies the previous holder
// on that holder's loop (B32, B44).
func (k *socket) register(a *action) {
	id := a.session
	if id == "" {
		id = string(k.l.ids.AppendSession(nil, k.l.w.Loop().Now()))
	}
	k.owner = ownerOf(k.grant)
	k.publisher = k.s.newPublisher(k.grant)
	old, verdict := k.s.holders.open(sessionKey{k.owner, a.tenant, id}, a.credential, k)
	if verdict == verdictReplaced && old != k {
		old.l.w.Loop().PostOrLater(old.replaced)
	}
	k.step(&input{kind: inRegistered, verdict: verdict, session: id})
}
