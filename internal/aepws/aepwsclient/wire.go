package aepwsclient

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"time"

	"github.com/coder/websocket"

	"github.com/sluice-relay/sluice/codec/aepws"
	"github.com/sluice-relay/sluice/internal/client"
)

// say sends a control event.
func (s *connection) say(kind string, payload any) error {
	_, err := s.ask(kind, payload)
	return err
}

// ask sends a control event and returns its id.
func (s *connection) ask(kind string, payload any) (id string, err error) {
	now := time.Now()
	id = string(s.ids.AppendEvent(nil, now))
	m := outgoing{
		AEPVersion: aepws.Version, SpecVersion: aepws.Version, ID: id, Type: kind, Source: source,
		CreatedAt: timeText(now), SessionID: s.id, TenantID: s.peer.Tenant, Payload: payload,
	}
	text, err := json.Marshal(m)
	if err != nil {
		return id, err
	}
	return id, s.write(text)
}

// write sends text messages, borrowed until return (B10).
func (s *connection) write(texts ...[]byte) error {
	s.writing.Begin()
	defer s.writing.End()
	if s.unmarked >= markBytes {
		s.unmarked = 0
		if err := s.wire.Mark(); err != nil {
			return err
		}
	}
	for _, text := range texts {
		s.unmarked += len(text)
	}
	return s.wire.Send(s.ctx, texts...)
}

// advance notes that the relay has received more bytes.
func (s *connection) advance() {
	s.advanced.Store(new(time.Now()))
	s.writing.Extend()
	s.closing.Extend()
}

// hasAdvancedWithin reports whether the relay has received more bytes so recently.
func (s *connection) hasAdvancedWithin(d time.Duration) bool {
	at := s.advanced.Load()
	return at != nil && time.Since(*at) <= d
}

// broken explains a failed write with the relay's last message, if there is
// one.
func (s *connection) broken(err error) error {
	s.startCloseTimer()
	for {
		<-s.box.Ready
		list, ended, told := s.take()
		for _, m := range list {
			if m.faulty == "" && s.scanner.Scan(m.text, &s.env) == nil {
				a := answerOf(&s.env)
				if err := ending(s.env.Kind, &a); err != nil {
					return err
				}
			}
		}
		switch {
		case ended && !errors.Is(told, errLate):
			return told
		case ended:
			return endOf(err)
		}
	}
}

// startCloseTimer cancels the connection after the close timeout.
func (s *connection) startCloseTimer() { time.AfterFunc(s.peer.close, func() { s.cancel(errLate) }) }

// closeGracefully closes the aepws session gracefully. It passes further messages to
// the callback until the relay closes or the timeout expires (B41).
func (s *connection) closeGracefully(handle func(message)) (orderly bool) {
	s.closing.Begin() // on a slow link, best_effort events may still be under way
	defer s.closing.End()
	if s.say("session.closed", closing{SessionID: s.id, Reason: "normal"}) != nil {
		return false
	}
	for {
		<-s.box.Ready
		list, ended, err := s.take()
		for _, m := range list {
			handle(m)
		}
		if ended {
			closed, ok := errors.AsType[*client.Closed](err)
			return ok && closed.Code == websocket.StatusNormalClosure
		}
	}
}

// end ends the connection and its goroutines.
func (s *connection) end() {
	s.stop()
	s.cancel(nil)
	_ = s.conn.CloseNow() // no closing handshake is needed
	s.wg.Wait()
}

// read reads messages into the inbox until the connection ends.
func (s *connection) read() error {
	var buf bytes.Buffer
	for {
		kind, body, err := s.conn.Reader(s.ctx)
		if err == nil {
			buf.Reset()
			_, err = buf.ReadFrom(body)
		}
		if err != nil {
			if cause := context.Cause(s.ctx); cause != nil {
				return cause
			}
			if s.wire.Watchdog.Fired() {
				return errSilent
			}
			return endOf(err)
		}
		m := message{text: bytes.Clone(buf.Bytes())}
		if kind != websocket.MessageText {
			m = message{faulty: "it is binary, not text"}
		}
		if buf.Cap() > client.InboxBytes {
			buf = bytes.Buffer{}
		}
		if err := s.box.put(s.ctx, m); err != nil {
			return context.Cause(s.ctx)
		}
	}
}

// watch has the wire close the connection if the relay's pings and heartbeats stop (B37,
// B39) or, without heartbeats, a ping goes unanswered. Time spent waiting for a
// slow sink does not count.
func (s *connection) watch(heartbeat time.Duration) {
	s.wire.Watchdog.SetLimit(missedHeartbeats * cmp.Or(heartbeat, s.peer.heartbeat))
	if heartbeat == 0 {
		s.wg.Go(func() {
			for client.Pause(s.ctx, s.peer.heartbeat) == nil {
				s.wire.Probe()
			}
		})
	}
}
