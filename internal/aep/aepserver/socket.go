package aepserver

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/engine/fanout"
	"github.com/sluice-relay/sluice/engine/serve"
	"github.com/sluice-relay/sluice/internal/aep/entry"
	"github.com/sluice-relay/sluice/internal/aep/hub"
	"github.com/sluice-relay/sluice/internal/aep/store"
	"github.com/sluice-relay/sluice/internal/auth"
)

const (
	helloTimeout = 10 * time.Second // for a new socket to send its hello (R308)
	silence      = 90 * time.Second // without a message or a pong: three pings are unanswered (R331)
	// socketDrainTimeout is how long a socket may take to read what is queued when
	// the relay shuts down (R462).
	socketDrainTimeout = 2 * time.Second

	// The maximum size of a message is helloLimitBytes before the hello. Afterwards it is that
	// of a request's body, but at least leastLimitBytes (R332).
	helloLimitBytes = 64 << 10
	leastLimitBytes = 1 << 20

	maxSubscriptions  = 256      // of a connection (R320)
	maxFilterBytes    = 64 << 10 // of one filter
	maxAllFilterBytes = 1 << 20  // of a connection
	maxClaims         = 10_000   // of a connection; beyond it, the longest unused one is lost (R146)
)

// subscription extends a fanout.Sub with the socket's own data.
type subscription struct {
	fanout.Sub  // its Data is the subscription
	idRaw       string
	filterBytes int32
	next        *subscription // of the same socket
}

// socket is one WebSocket of the AEP surface. It implements serve.ControlHandler.
type socket struct {
	hub.Socket

	// Immutable after construction.
	s     *Surface
	w     *worker
	peer  *serve.Peer
	fleet *hub.Fleet // that it publishes to and claims in

	// Owned by the loop.
	grant         *auth.Grant
	subs          *subscription    // newest first; usually just one
	claimed       *claimed         // nil while it has claimed nothing
	deferred      *deferredReplies // nil until a ping has waited for events, or an event for a rate
	unstoredBytes int32            // of its events that are submitted but not stored
	ending        bool             // the relay shuts down, or the socket has reached its maximum age
	waitsFor      waitReason
	caughtUp      bool // the postponed subscribe frame may proceed
	acks          store.AckPattern
}

// upgrade implements GET /socket.
func (s *Surface) upgrade(x *serve.Exchange, grant *auth.Grant) {
	f, err := s.hub.Fleet(grant.Fleet)
	if err != nil {
		unavailable(x, err.Error())
		return
	}
	if err := grant.Connect(); err != nil {
		s.refuseConnection(x, err)
		return
	}
	k := &socket{s: s, w: s.worker(x.Worker()), grant: grant, fleet: f}
	f.Open.Add(1) // before the 101, so that a connected client is always counted
	if k.peer = x.Upgrade(k, serve.UpgradeOptions{Protocol: auth.ChooseSubprotocol, Deflate: true}); k.peer == nil {
		grant.Disconnect()
		f.Open.Add(-1)
		return
	}
	k.peer.SetLimit(helloLimitBytes)
	k.peer.SetTimer(helloTimeout)
	s.limitAge(k.peer, k)
}

// OnBinary implements serve.SocketHandler. The protocol has only text messages (R306).
func (k *socket) OnBinary([]byte) {
	k.fail(reasonBinary, &aep.ErrorFrame{Code: aep.CodeBinaryUnsupported, Detail: "messages are text"}, 1003, "")
}

// fail sends an error frame and closes.
func (k *socket) fail(why string, f *aep.ErrorFrame, code int, reason string) {
	k.s.noteDisconnect(k.peer, "websocket", why)
	k.peer.Reply(entry.TextFrame(aep.AppendError(nil, f)))
	k.peer.CloseSocket(code, reason, serve.CloseTimeout)
}

// refuse sends an error frame.
func (k *socket) refuse(f *aep.ErrorFrame) {
	k.peer.NoteRefusal("aep error "+f.Code, "")
	k.replyAfterPongs(entry.TextFrame(aep.AppendError(nil, f)))
}

// refuseEvent sends an error frame and logs whose event is dropped. from is empty
// if the message was no event.
func (k *socket) refuseEvent(from sender, f *aep.ErrorFrame) {
	k.logRefusal(from, f.Detail)
	k.refuse(f)
}

func (k *socket) logRefusal(from sender, reason string) {
	k.s.logRefusal(k.grant, from, "websocket", k.peer.ClientAddr(), k.peer.Now(), reason)
}

// LimitSetting names the setting that limits a message, "" for a fixed limit.
func (k *socket) LimitSetting() string {
	if k.Greeting.Load() == nil || k.s.cfg.MaxBodyBytes < leastLimitBytes {
		return ""
	}
	return "AEP_MAX_BODY"
}

// OnText implements serve.SocketHandler. The first case that matches decides (R306).
//
// AEP has no acknowledgement for an event. Because frames are handled in order, a client takes
// the reply to any later frame as one. So a reply must not be sent while an earlier event is
// unstored, or after an event was ignored (R803).
func (k *socket) OnText(msg []byte) {
	if !k.storesEvents() {
		k.wait(forClose, nil) // a Pong behind this message would acknowledge it
		return
	}
	k.heard()
	sc := &k.w.scanner
	if err := sc.Scan(msg); err != nil {
		k.refuseEvent(sender{}, &aep.ErrorFrame{Code: aep.CodeBadJSON, Detail: err.Error()})
		return
	}
	typ, ok := sc.Type()
	greeted := k.Greeting.Load() != nil
	switch {
	case !sc.IsObject() || !ok:
		if !greeted {
			k.helloRequired(false)
		}
	case !greeted && string(typ) != "hello":
		k.helloRequired(false)
	case !greeted:
		k.onHello(msg)
	case isEventType(typ):
		k.w.cancelAgeLimit(k.peer) // a reconnect could cost it an event or a command's answer
		k.onEvent(msg)
	case k.ending:
		// During a shutdown, ignore everything but events. Events are still taken because the
		// client cannot learn of the shutdown in time, and many clients never resend.
	case string(typ) == "ping":
		// The pong waits until the earlier events are stored, but later events are handled
		// meanwhile.
		k.onPing(msg)
	case string(typ) == aep.FrameRelease:
		// A release frame, which gives up the socket's claim on a session, need not wait for
		// earlier events to be stored. It has no reply that could acknowledge them. And they
		// cannot renew the claim later, because events claim their session when they are
		// admitted.
		k.onRelease()
	case k.unstoredBytes > 0: // an answer would acknowledge those events (R803)
		k.requestCommit()
		k.wait(forStored, msg)
	default:
		k.onFrame(typ, msg)
	}
}

// isEventType distinguishes events from protocol frames: an event's type
// contains a dot (R305).
func isEventType(typ []byte) bool {
	return slices.Contains(typ, '.')
}

// helloRequired closes a socket that has sent no hello. If only the time has run out, the refusal
// is temporary: the client or its link may have stalled, so it should connect again (R308).
func (k *socket) helloRequired(timedOut bool) {
	refusal := &aep.ErrorFrame{Code: aep.CodeHelloRequired, Detail: "the first message must be hello", Temporary: timedOut}
	k.fail(reasonNoHello, refusal, 1002, "hello required")
}

func (k *socket) onHello(msg []byte) {
	h, err := k.w.decodeHello(msg)
	switch {
	case errors.Is(err, aep.ErrHelloTooLarge):
		k.fail(reasonBigHello, &aep.ErrorFrame{Code: aep.CodeLimitExceeded, Detail: err.Error()}, 1008, "")
		return
	case err != nil || !h.VersionOK:
		k.fail(reasonVersion, &aep.ErrorFrame{Code: aep.CodeVersionUnsupported, Versions: true}, 1002, "version unsupported")
		return
	case !k.fleet.Kept.Admits(h.SizeBytes()):
		k.fail(reasonOverload, &aep.ErrorFrame{Code: aep.CodeUnavailable, Detail: k.s.hub.KeptReason(), Temporary: true}, 1013, aep.ReasonBackpressure)
		return
	}
	k.fleet.Kept.Resize(0, h.SizeBytes())
	k.Greeting.Store(h)
	k.fleet.Sockets.Add(&k.Socket)
	refused := k.claimListed(h)
	k.peer.SetLimit(max(k.s.cfg.MaxBodyBytes, leastLimitBytes))
	k.peer.Reply(k.helloReply())
	k.peer.SetHeartbeat(k.pingInterval())
	if refused > 0 {
		k.refuseEvent(sender{}, &aep.ErrorFrame{
			Code: aep.CodeUnauthorized, Detail: fmt.Sprintf("the token may not claim %d of the sessions listed in hello", refused),
		})
	}
}

// helloReply returns the relay's hello, with the fleet's buffer size, a grant's
// rights (R642) and the heartbeat that the client has asked for.
func (k *socket) helloReply() []byte {
	c := aep.Capabilities{Buffer: k.s.bufferEventsOf(k.grant), Boot: k.s.Boot(), Heartbeat: k.heartbeat()}
	if !k.grant.IsPlain() || c.Buffer != k.s.cfg.BufferEvents {
		c.May = strings.Split(k.grant.May.String(), ",")
	}
	if c.May == nil && c.Heartbeat == 0 {
		return k.s.boot.Load().hello
	}
	return entry.TextFrame(aep.AppendHelloReply(nil, c.Append(nil)))
}

func (w *worker) decodeHello(msg []byte) (*aep.Hello, error) {
	return w.hello.get(msg, func(msg []byte) (*aep.Hello, error) {
		h, err := aep.DecodeHello(msg)
		return &h, err
	})
}

// onFrame handles a message that is not an event, a ping or a release.
func (k *socket) onFrame(typ, msg []byte) {
	switch string(typ) {
	case "subscribe":
		if k.mayObserve() {
			k.onSubscribe(msg)
			k.noteDelays()
		}
	case "watch":
		if k.mayObserve() {
			k.onWatch(msg)
			k.noteDelays()
		}
	case "unsubscribe":
		k.onUnsubscribe()
		k.noteDelays()
	case "roster":
		if k.mayObserve() {
			k.onRoster()
		}
	case "refresh":
		k.onRefresh()
	}
}
