package aepwsclient

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"sync/atomic"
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

// write sends one text message, borrowed until return (B10).
func (s *connection) write(text []byte) error {
	ctx, cancel := context.WithTimeout(s.ctx, writeTimeout)
	defer cancel()
	return s.conn.Write(ctx, websocket.MessageText, text)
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
	s.startCloseTimer()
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
		s.steps.Add(1)
		kind, body, err := s.conn.Reader(s.ctx)
		s.steps.Add(1)
		if err == nil {
			buf.Reset()
			_, err = buf.ReadFrom(counted{body, &s.steps})
		}
		if err != nil {
			if cause := context.Cause(s.ctx); cause != nil {
				return cause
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

// counted increments a counter before and after each read.
type counted struct {
	io.Reader
	steps *atomic.Int64
}

// Read implements io.Reader.
func (c counted) Read(p []byte) (int, error) {
	c.steps.Add(1)
	defer c.steps.Add(1)
	return c.Reader.Read(p)
}

// watch closes the connection if the relay's pings and heartbeats stop (B37,
// B39) or, without heartbeats, a ping goes unanswered. Time spent waiting for a
// slow sink does not count.
func (s *connection) watch(beat time.Duration) {
	every := beat
	if beat == 0 {
		every = s.peer.heartbeat
	}
	ticker := time.NewTicker(every)
	defer ticker.Stop()
	last, quiet := int64(-1), 0
	for {
		select {
		case <-ticker.C:
		case <-s.ctx.Done():
			return
		}
		now := s.steps.Load()
		if now%2 == 0 || now != last {
			last, quiet = now, 0
			continue
		}
		quiet++
		silent := quiet >= missedBeats
		if beat == 0 {
			ctx, done := context.WithTimeout(s.ctx, every)
			silent = s.conn.Ping(ctx) != nil && s.steps.Load() == now
			done()
		}
		if silent && s.ctx.Err() == nil {
			s.cancel(errSilent)
			return
		}
	}
}
