package aepwsclient

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/coder/websocket"

	"github.com/sluice-relay/sluice/codec/aepws"
	"github.com/sluice-relay/sluice/engine/client/transport"
	"github.com/sluice-relay/sluice/internal/client"
)

const (
	// DefaultPath is the default of AEPWS_PATH.
	DefaultPath = "/aep"

	// openTimeout bounds the wait for session.ready, writeTimeout a write of which the
	// relay receives nothing, closeTimeout the wait for the relay's close frame, which is
	// due within a second of our own (B41).
	openTimeout  = 30 * time.Second
	writeTimeout = time.Minute
	closeTimeout = 2 * time.Second
	// heartbeat is the interval that the client requests (B36). If the relay sends
	// no heartbeats, the client pings as often.
	heartbeat = 20 * time.Second
	// missedHeartbeats is how many intervals a relay may be silent (B37).
	missedHeartbeats = 3
	// markBytes of messages are followed by a ping, whose pong shows that they have arrived.
	markBytes = 8 << 10
	// maxMessageBytes bounds one message of the relay.
	maxMessageBytes = 64 << 20
)

// NewRelay returns the relay at a ws, wss, http, https or unix URL
// (unix:/path). The path defaults to DefaultPath. The error is client.ErrURL.
func NewRelay(address, token string) (*client.Relay, error) {
	r, err := client.New(client.HTTPAddress(address), token)
	if err != nil {
		return nil, err
	}
	r.Base.Path = cmp.Or(r.Base.Path, DefaultPath)
	return r, nil
}

// Peer identifies the relay and the aepws session. It must not change while in
// use.
type Peer struct {
	Relay *client.Relay // see NewRelay; its Token is sent in the handshake (B7)
	// SessionID names the aepws session; "" lets the relay choose (B32). The last
	// connection to open it takes it over (B44).
	SessionID string
	Tenant    string // of the session, "" for none (B46)

	answers int // that may be due at one time

	// Tests override the wait between attempts and the timeouts above.
	pause                                func(context.Context, time.Duration) error
	open, close, heartbeat, minHeartbeat time.Duration
}

func (p Peer) withDefaults() Peer {
	if p.pause == nil {
		p.pause = client.Pause
	}
	for d, to := range map[*time.Duration]time.Duration{
		&p.open: openTimeout, &p.close: closeTimeout, &p.heartbeat: heartbeat,
		&p.minHeartbeat: aepws.MinHeartbeatMillis * time.Millisecond,
	} {
		if *d == 0 {
			*d = to
		}
	}
	return p
}

// connection is one WebSocket whose aepws session is ready. One goroutine uses
// it; two more read and ping it.
type connection struct {
	peer    *Peer
	id      string // from session.ready
	conn    *websocket.Conn
	wire    *transport.Wire
	box     *inbox
	ids     *aepws.IDs
	scanner aepws.Scanner
	env     aepws.Envelope

	maxBytes int64 // the relay's message limit; 0 if not announced

	ctx    context.Context // outlives the caller's context, for a graceful close
	cancel context.CancelCauseFunc
	stop   func() bool // unregisters the callback on the caller's context
	wg     sync.WaitGroup
	early  []message // followed session.ready in its batch

	// Each of these waits starts over when the relay has received more bytes.
	writing, closing *transport.Watchdog
	advanced         atomic.Pointer[time.Time] // when it last did
	unmarked         int                       // bytes written since the last mark
}

// begin connects and opens the aepws session. The error is a client.Refusal, a
// client.Busy or a network error.
func (p *Peer) begin(ctx context.Context) (*connection, error) {
	s := &connection{peer: p, box: newInbox(p.answers), ids: aepws.NewIDs()}
	s.ctx, s.cancel = context.WithCancelCause(context.WithoutCancel(ctx))
	s.wire = transport.NewWire(s.advance)
	s.writing = transport.NewWatchdog(writeTimeout, func() { s.cancel(errLate) })
	s.closing = transport.NewWatchdog(p.close, func() { s.cancel(errLate) })
	if err := s.dial(ctx); err != nil {
		s.cancel(nil)
		return nil, err
	}
	s.stop = context.AfterFunc(ctx, s.startCloseTimer)
	s.wg.Go(func() { s.box.End(s.read()) })
	heartbeat, err := s.open(ctx)
	if err != nil {
		s.end()
		return nil, err
	}
	s.watch(heartbeat)
	return s, nil
}

// dial makes the connection (B1).
func (s *connection) dial(ctx context.Context) error {
	relay := s.peer.Relay.WithoutRedirects()
	options := s.wire.Options(relay.DialOptions())
	options.Subprotocols = []string{aepws.Subprotocol}
	conn, upgraded, err := client.Dial(ctx, relay.URL("", nil), options, advice)
	switch {
	case err == nil && conn.Subprotocol() != aepws.Subprotocol:
		_ = conn.CloseNow()
		return &client.Refusal{Text: "the server at this address does not speak " + aepws.Subprotocol}
	case err == nil:
		conn.SetReadLimit(maxMessageBytes)
		s.conn = conn
		return nil
	case upgraded != nil:
		return &client.Refusal{Text: client.Clean(err.Error())}
	}
	return err
}

// open opens the aepws session and waits until it is ready (B31 to B36). It
// returns the negotiated heartbeat interval, 0 for none.
func (s *connection) open(ctx context.Context) (heartbeat time.Duration, err error) {
	p := s.peer
	err = s.say("session.opened", opening{
		SessionID: p.SessionID, Version: aepws.Version,
		Capabilities: map[string]int{"heartbeat_interval_ms": int(p.heartbeat / time.Millisecond)},
	})
	if err != nil {
		return 0, s.broken(err)
	}
	late := time.NewTimer(p.open)
	defer late.Stop()
	for {
		select {
		case <-s.box.Ready:
		case <-late.C:
			return 0, errLate
		case <-ctx.Done():
			return 0, ctx.Err()
		}
		list, ended, err := s.box.Take(nil)
		for i, m := range list {
			if m.faulty != "" || s.scanner.Scan(m.text, &s.env) != nil {
				continue // only the events below matter before session.ready
			}
			a := answerOf(&s.env)
			switch s.env.Kind {
			case aepws.KindSessionReady:
				if s.id = a.SessionID; s.id == "" {
					s.id = string(s.env.SessionID)
				}
				if s.early = list[i+1:]; len(s.early) > 0 {
					s.box.Wake()
				}
				s.maxBytes = max(a.Capabilities.MaxBytes, 0)
				if ms := a.Capabilities.HeartbeatMillis; ms > 0 {
					heartbeat = time.Duration(min(ms, aepws.MaxHeartbeatMillis)) * time.Millisecond
					heartbeat = max(heartbeat, p.minHeartbeat)
				}
				return heartbeat, nil
			case aepws.KindEventRejected:
				if a.Error.Retryable {
					return 0, errors.New("the relay says " + a.Error.words())
				}
				return 0, &client.Refusal{Text: a.Error.words()}
			}
			if err := ending(s.env.Kind, &a); err != nil {
				return 0, err
			}
		}
		if ended {
			return 0, err
		}
	}
}

// ending returns the error of a control event that ends a session, nil for
// others (B43, B44).
func ending(kind aepws.Kind, a *answer) error {
	switch kind {
	case aepws.KindSessionClosed:
		if a.Reason == "replaced" {
			return ErrReplaced
		}
		return errors.New("the relay has closed the session: " + client.Clean(a.Reason))
	case aepws.KindSessionError:
		return sessionError(&a.Error)
	}
	return nil
}

// take returns the messages received since the last call and reports whether
// they are the last.
func (s *connection) take() (list []message, ended bool, err error) {
	list, ended, err = s.box.Take(nil)
	if len(s.early) > 0 {
		list, s.early = append(s.early, list...), nil
	}
	return list, ended, err
}
