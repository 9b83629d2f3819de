package aepserver

import (
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"time"

	"github.com/bytedance/sonic"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/codec/wsframe"
	"github.com/sluice-relay/sluice/engine/fanout"
	"github.com/sluice-relay/sluice/engine/loop"
	"github.com/sluice-relay/sluice/engine/serve"
	"github.com/sluice-relay/sluice/internal/auth"
)

const (
	helloTimeout = 10 * time.Second // R308
	silence      = 90 * time.Second // R331
	// socketDrainTimeout is how long a socket may take to read what is queued when
	// the relay shuts down (R462).
	socketDrainTimeout = 2 * time.Second
	// throttleCheck is how often the backlog of a throttled socket is checked.
	throttleCheck = 100 * time.Millisecond

	helloLimitBytes = 64 << 10 // R332
	leastLimitBytes = 1 << 20

	maxSubscriptions  = 256      // R320
	maxFilterBytes    = 64 << 10 // of one filter
	maxAllFilterBytes = 1 << 20  // of a connection
	maxClaims         = 10_000   // R146
	maxRosterBytes    = 1 << 20  // R381
)

var sonicAPI = sonic.Config{CaseSensitive: true, ValidateString: true, CopyString: true}.Froze()

// text returns a JSON text as one WebSocket text frame.
func text(json []byte) []byte {
	return wsframe.AppendText(make([]byte, 0, wsframe.HeaderLen(len(json))+len(json)), json)
}

// subscription extends a fanout.Sub with the socket's own data.
type subscription struct {
	fanout.Sub  // its Data is the subscription
	idRaw       string
	filterBytes int32
	next        *subscription // of the same socket
}

// socket is one WebSocket of the AEP surface. It implements serve.ControlHandler.
type socket struct {
	// Immutable after construction.
	s     *Surface
	w     *worker
	peer  *serve.Peer
	fleet *fleet // that it publishes to and claims in

	// Owned by the loop.
	grant         *auth.Grant
	filterBytes   int32         // of all subscriptions
	unstoredBytes int32         // of its events in the journal
	subs          *subscription // newest first; usually just one
	claimed       *claimed      // nil while it has claimed nothing
	ending        bool
	awaitsStore   bool // input is held until unstoredBytes is 0
	caughtUp      bool // the postponed subscribe frame may proceed

	// Atomic.
	subscriptions atomic.Int32
	greeting      atomic.Pointer[aep.Hello] // nil before hello; may be shared between sockets

	// Guarded by the registry's lock.
	prev, next *socket
}

// upgrade implements GET /socket.
func (s *Surface) upgrade(x *serve.Exchange, grant *auth.Grant) {
	f, err := s.fleet(grant.Fleet)
	if err != nil {
		unavailable(x, err.Error())
		return
	}
	if !grant.Connect() {
		retryLater(x, 429, grant.ConnectReason())
		return
	}
	k := &socket{s: s, w: s.worker(x.Worker()), grant: grant, fleet: f}
	f.open.Add(1) // before the 101, so that a connected client is always counted
	if k.peer = x.UpgradeWith(k, serve.UpgradeOptions{Protocol: wsframe.FirstSubprotocol, Deflate: true}); k.peer == nil {
		grant.Disconnect()
		f.open.Add(-1)
		return
	}
	k.peer.SetLimit(helloLimitBytes)
	k.peer.SetTimer(helloTimeout)
}

// OnBinary implements serve.SocketHandler (R306).
func (k *socket) OnBinary([]byte) {
	k.fail(cutBinary, &aep.ErrorFrame{Code: aep.CodeBinaryUnsupported, Detail: "messages are text"}, 1003, "")
}

// fail sends an error frame and closes.
func (k *socket) fail(why string, f *aep.ErrorFrame, code int, reason string) {
	k.s.cut(k.peer, "websocket", why)
	k.peer.Reply(text(aep.AppendError(nil, f)))
	k.peer.CloseSocket(code, reason, serve.CloseTimeout)
}

// refuse sends an error frame.
func (k *socket) refuse(f *aep.ErrorFrame) {
	k.peer.NoteRefusal("aep error "+f.Code, "")
	k.peer.Reply(text(aep.AppendError(nil, f)))
}

// refuseEvent sends an error frame and logs whose event is dropped. sc is nil
// if the message was no event.
func (k *socket) refuseEvent(sc *aep.Scanner, f *aep.ErrorFrame) {
	k.s.logRefusal(k.grant, senderOf(sc), "websocket", k.peer.ClientAddr(), k.peer.Now(), f.Detail)
	k.refuse(f)
}

// LimitSetting names the setting that limits a message, "" for a fixed limit.
func (k *socket) LimitSetting() string {
	if k.greeting.Load() == nil || k.s.cfg.MaxBodyBytes < leastLimitBytes {
		return ""
	}
	return "AEP_MAX_BODY"
}

// OnText implements serve.SocketHandler: the table of R306.
func (k *socket) OnText(msg []byte) {
	if k.ending {
		return
	}
	k.heard()
	sc := &k.w.scanner
	if err := sc.Scan(msg); err != nil {
		k.refuseEvent(nil, &aep.ErrorFrame{Code: aep.CodeBadJSON, Detail: err.Error()})
		return
	}
	typ, ok := sc.Type()
	greeted := k.greeting.Load() != nil
	switch {
	case !sc.IsObject() || !ok:
		if !greeted {
			k.helloRequired()
		}
	case !greeted && string(typ) != "hello":
		k.helloRequired()
	case !greeted:
		k.onHello(msg)
	case isEventType(typ):
		k.onEvent(msg)
	case !k.waitsForStore(msg):
		k.onFrame(typ, msg)
	}
}

// isEventType distinguishes events from protocol frames: an event's type
// contains a dot (R305).
func isEventType(typ []byte) bool {
	for _, c := range typ {
		if c == '.' {
			return true
		}
	}
	return false
}

func (k *socket) helloRequired() {
	k.fail(cutNoHello, &aep.ErrorFrame{Code: aep.CodeHelloRequired, Detail: "the first message must be hello"}, 1002, "hello required")
}

func (k *socket) onHello(msg []byte) {
	h, err := k.w.decodeHello(msg)
	switch {
	case errors.Is(err, aep.ErrHelloTooLarge):
		k.fail(cutBigHello, &aep.ErrorFrame{Code: aep.CodeLimitExceeded, Detail: err.Error()}, 1008, "")
		return
	case err != nil || !h.VersionOK:
		k.fail(cutVersion, &aep.ErrorFrame{Code: aep.CodeVersionUnsupported, Versions: true}, 1002, "version unsupported")
		return
	}
	k.greeting.Store(h)
	k.s.sockets.add(k)
	refused := k.claimListed(h)
	k.peer.SetLimit(max(k.s.cfg.MaxBodyBytes, leastLimitBytes))
	k.peer.Reply(k.helloReply())
	k.peer.SetTimer(pingInterval)
	if refused > 0 {
		k.refuseEvent(nil, &aep.ErrorFrame{
			Code: aep.CodeUnauthorized, Detail: fmt.Sprintf("the token may not claim %d of the sessions listed in hello", refused),
		})
	}
}

// helloReply returns the relay's hello, with the fleet's buffer size and a grant's
// rights (R642).
func (k *socket) helloReply() []byte {
	buffer := k.s.bufferEventsOf(k.grant)
	if k.grant.AllFleets && buffer == k.s.cfg.BufferEvents {
		return k.s.boot.Load().hello
	}
	may := strings.Split(k.grant.May.String(), ",")
	return text(aep.AppendHelloReply(nil, aep.AppendGrantedCapabilities(nil, buffer, k.s.Boot(), may)))
}

func (w *worker) decodeHello(msg []byte) (*aep.Hello, error) {
	return w.hello.get(msg, func(msg []byte) (*aep.Hello, error) {
		h, err := aep.DecodeHello(msg)
		return &h, err
	})
}

// onFrame handles a message that is not an event.
func (k *socket) onFrame(typ, msg []byte) {
	switch string(typ) {
	case "subscribe":
		if k.mayObserve() {
			k.onSubscribe(msg)
		}
	case "unsubscribe":
		k.onUnsubscribe()
	case "roster":
		if k.mayObserve() {
			k.onRoster()
		}
	case "refresh":
		k.onRefresh()
	case "ping":
		if k.s.sealed.Load() {
			return // a pong would acknowledge the preceding events
		}
		t, _ := k.w.scanner.RawMember("t")
		k.peer.Reply(text(aep.AppendPong(nil, t)))
	}
}

// onEvent takes an event: commands are routed, the rest is ingested.
func (k *socket) onEvent(msg []byte) {
	sc := &k.w.scanner
	ev, err := sc.Event()
	if err != nil {
		f := &aep.ErrorFrame{Code: aep.CodeInvalidEvent, Detail: err.Error()}
		f.Cause, f.HasCause = sc.StringMember("id") // R340
		k.s.refused.Add(1)
		k.refuseEvent(sc, f)
		return
	}
	if k.eventWaits(ev, msg) {
		return
	}
	if ok, _ := k.s.cfg.Rate.Allow(k.peer.ClientAddr(), 1, k.peer.Now()); !ok {
		k.s.overRate.Add(1)
		k.refuseEvent(sc, &aep.ErrorFrame{
			Code: aep.CodeLimitExceeded, Cause: ev.ID(), HasCause: true, Detail: k.s.cfg.Rate.Reason(),
		})
		return
	}
	if ev.Class() == aep.ClassCommand {
		k.onCommand(ev, msg)
		return
	}
	k.publish(ev)
}

// publish ingests or refuses an event that is no command. It returns false if
// the event, and with it further input, has to wait.
func (k *socket) publish(ev *aep.Event) (done bool) {
	if reason := k.fleet.publishRefusal(k.grant, ev); reason != "" {
		k.s.refused.Add(1)
		k.s.logRefusal(k.grant, senderOfEvent(ev), "websocket", k.peer.ClientAddr(), k.peer.Now(), reason)
		k.refuse(&aep.ErrorFrame{Code: aep.CodeUnauthorized, Cause: ev.ID(), HasCause: true, Detail: reason})
		return true
	}
	if wait, ok := k.grant.AllowEvents(1, k.peer.Now()); !ok {
		k.throttle(ev, wait)
		return false
	}
	k.grant.Count(auth.Published, 1)
	if ev.Class() == aep.ClassOrdinary {
		k.claim(ev.Session())
	}
	return k.take(k.fleet, ev)
}

// throttle holds an event and further input until the grant's rate admits the
// event (R649). Held input uses memory that all fleets share, so where reads
// cannot pause, a sender more than one largest message ahead is disconnected.
func (k *socket) throttle(ev *aep.Event, wait time.Duration) {
	k.peer.Hold()
	retry := &loop.Timer{Fire: func() {
		switch {
		case k.peer.Gone() || k.ending: // no pong has acknowledged ev
			k.s.overRate.Add(1)
			k.s.logRefusal(k.grant, senderOfEvent(ev), "websocket", k.peer.ClientAddr(), k.peer.Now(),
				"the connection ended while events were waiting: "+k.grant.RateReason())
		case int64(k.peer.HeldBytes()) > max(k.s.cfg.MaxBodyBytes, leastLimitBytes):
			reason := k.grant.RateReason()
			k.s.overRate.Add(1)
			k.s.logRefusal(k.grant, senderOfEvent(ev), "websocket", k.peer.ClientAddr(), k.peer.Now(), reason)
			k.s.cut(k.peer, "websocket", cutOverload)
			k.closeWith(1013, aep.ReasonBackpressure, serve.CloseTimeout, k.stopDelivery(aep.ReasonBackpressure, reason))
		case k.publish(ev):
			k.peer.Release()
		}
	}}
	k.w.Loop().Schedule(retry, k.peer.Now().Add(min(wait, throttleCheck)))
}

// take ingests one event. If the log or the journal is full, it holds the event
// and further input until there is room.
func (k *socket) take(f *fleet, ev *aep.Event) (taken bool) {
	if k.s.journal != nil && k.store(f, ev) {
		return true
	}
	if k.s.journal == nil && k.s.ingest(f, ev) {
		k.s.ingested.Add(1)
		// Ring once per read. Otherwise another loop would start on the first event
		// and need an extra write for each consumer.
		k.w.AfterInput(k.w.ring)
		return true
	}
	k.w.AfterInput(k.w.ring)
	k.peer.Hold()
	k.s.whenRoom(k.w, func() {
		// An admitted event is ingested even if its sender has disconnected.
		if k.take(f, ev) {
			k.peer.Release()
		}
	})
	return false
}
