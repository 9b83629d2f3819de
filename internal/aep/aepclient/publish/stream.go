package publish

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/coder/websocket"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/engine/client/transport"
	"github.com/sluice-relay/sluice/internal/client"
	"github.com/sluice-relay/sluice/internal/lib/tick"
)

const (
	socketBatchLines = 1000
	socketBatchBytes = 1 << 20
	// silence is how long the relay may send nothing but heartbeats while a pong is due.
	silence = 30 * time.Second
	// idlePing is the ping interval on an idle connection.
	idlePing = 20 * time.Second
	// maxTooLongCloses is how often a line by itself must end a connection with 1009 before it is
	// refused. One close may come from a gateway that is being replaced.
	maxTooLongCloses = 3
)

// subBatch is the lines of a batch that are sent together and followed by one ping.
type subBatch struct {
	batch *batch
	span
	again bool // sent before
	claim bool // only renews claims; its events are not counted
}

// stream sends the input over a WebSocket, reconnecting as needed.
type stream struct {
	*sender
	scanner aep.Scanner
	claims  claims
	ended   claimNames // the latest sessions that have ended
	hello   extensions // of the current connection

	batches <-chan *batch
	input   error // of the feed; valid once batches is closed
	drained bool  // batches is closed, or nothing more is wanted
	ending  error // a local refusal, returned once earlier lines are confirmed

	queue  []subBatch                 // to be sent, the oldest first
	window transport.Window[subBatch] // those whose pong is due
	texts  [][]byte                   // scratch for launch
	// Positions in the bodies of all batches: where the settled lines end, and the batches taken.
	settledBytes, takenBytes int64

	// oneByOne sends one line at a time, to find the oversized line that made the
	// relay close (R332). It lasts until the backlog is confirmed.
	oneByOne      bool
	tooLongCloses int // that the first unconfirmed line has caused
	limit         rateLimit
}

func (s *sender) overSocket(ctx context.Context) (Stats, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	batches := make(chan *batch)
	st := &stream{sender: s, batches: batches, limit: newRateLimit(s.o.Timeout)}
	go func() {
		defer close(batches)
		for {
			b, err := s.feed.next()
			if b == nil {
				st.input = err
				return
			}
			select {
			case batches <- b:
			case <-ctx.Done():
				return
			}
		}
	}()
	for {
		done, err := st.connection(ctx)
		switch {
		case done && st.ending != nil:
			return s.stats, st.ending
		case done:
			return s.stats, inputError(st.input)
		case ctx.Err() != nil:
			return s.stats, ctx.Err()
		case isFinal(err):
			return s.stats, err
		}
		if err := s.relay.BackOff(ctx, err, s.o.Wait); err != nil {
			return s.stats, err
		}
	}
}

// connection sends over one connection until it ends. done reports whether
// every line was accepted or refused.
//
// Only a pong confirms lines. So a new connection first sends again what the last one left
// unconfirmed, and the relay may get those events twice.
func (s *stream) connection(ctx context.Context) (done bool, err error) {
	agent := s.o.Socket
	accepts := append([]string{}, agent.Accepts...)
	h := newHello("emitter", agent.Agent, agent.Instance, accepts)
	// A claim ends with its connection. An agent that waits for an answer publishes nothing,
	// so unless the hello or a resent event claims its sessions again, the answer has no
	// route.
	var sessions []string
	switch {
	case agent.Claims != nil:
		sessions = agent.Claims()
	case agent.HelloClaims > 0:
		sessions = s.claims.latest(agent.HelloClaims)
	default:
		sessions = s.claims.evicted.all()
	}
	experimental := map[string]any{aep.Heartbeat: client.Heartbeat.Milliseconds()}
	if len(sessions) > 0 {
		experimental["sessions"] = sessions
	}
	if agent.OnCursor != nil {
		experimental["cursor"] = true
	}
	if agent.OnCommandFrom != nil {
		experimental["senders"] = true
	}
	h.Capabilities["experimental"] = experimental
	// The stall's limit applies once serve has set one.
	var wire *transport.Wire
	stall := transport.NewWatchdog(0, func() { go wire.Close() })
	wire = transport.NewWire(func() {
		stall.Extend()
		if agent.OnAdvance != nil {
			agent.OnAdvance()
		}
	})
	conn, err := dialWire(ctx, s.relay, h, wire, s.o.Patience.hello.Limit(helloTimeout))
	if errors.Is(err, context.DeadlineExceeded) {
		s.o.Patience.hello.RunOut()
	}
	if err != nil {
		return false, s.tolerate(err)
	}
	s.o.Patience.hello.Reset()
	s.tolerance.Served()
	s.hello = conn.hello
	// These come before anything is sent. A token that may not publish would have each event
	// refused for good, and the caller may have to go back to events that the relay has
	// lost.
	err = s.checkRights(conn.hello)
	if err == nil && agent.OnRights != nil {
		agent.OnRights(conn.hello.May)
	}
	if err == nil && agent.OnHello != nil {
		err = agent.OnHello(conn.hello.Boot, conn.hello.Cursor)
	}
	if err != nil {
		conn.abandon()
		return false, err
	}
	if agent.OnConnect != nil {
		agent.OnConnect()
	}
	return s.serve(ctx, conn, stall)
}

// serve is the part of connection that follows the hellos. The wire's watchdog ends a
// connection without any message, and stall one with nothing but heartbeats and commands.
func (s *stream) serve(ctx context.Context, conn *socketConn, stall *transport.Watchdog) (done bool, err error) {
	ctx, cancel := s.relay.UntilClockJump(ctx)
	stall.Begin()
	defer stall.End()
	in := newInbox(conn, s.o.Socket, stall)
	read := make(chan struct{})
	go func() {
		defer close(read)
		in.read(ctx)
	}()
	defer func() {
		if done {
			conn.close()
		}
		cancel()
		conn.abandon()
		<-read
		err = client.WithAskedWait(err, conn.retryMillis)
	}()
	s.requeue()
	// The relay's rate is not known yet, so the first sub-batches have one line.
	s.window = transport.NewWindow[subBatch](1)
	done, err = s.drive(ctx, conn, in)
	isSilent := conn.wire.Watchdog.Fired()
	if (!isSilent && !stall.Fired()) || done || isFinal(err) {
		return done, client.OrClockJump(ctx, err)
	}
	s.relay.HTTP.CloseIdleConnections() // they took the same path
	err = silenceError(s.stallLimit())
	if isSilent {
		err = silenceError(s.silenceLimit())
	}
	if !s.isIdle() {
		_ = s.o.Patience.runOut()
	}
	return false, err
}

func isFinal(err error) bool {
	return errors.Is(err, ErrFinal) || errors.Is(err, ErrRefusedLine) || errors.Is(err, ErrGaveUp)
}

func (s *stream) isIdle() bool { return len(s.queue)+len(s.window.Unconfirmed) == 0 }

// silenceLimit returns how long the relay may send nothing at all.
func (s *stream) silenceLimit() time.Duration {
	if s.isIdle() {
		return quickPing + firstPatience
	}
	return s.o.Patience.limit()
}

// stallLimit returns how long the relay may send no reply and receive no more of an event.
func (s *stream) stallLimit() time.Duration {
	if s.isIdle() {
		return silence + idlePing
	}
	return s.o.Patience.confirmationLimit()
}

// pingInterval returns how often to ping on an idle connection.
func (s *stream) pingInterval() time.Duration {
	if millis := s.hello.HeartbeatMillis; millis > 0 && millis <= client.Heartbeat.Milliseconds() {
		return idlePing
	}
	return quickPing
}

// requeue moves unconfirmed sub-batches to the front of the queue, after the events
// that renew claims.
func (s *stream) requeue() {
	s.takeBack()
	s.queue = slices.DeleteFunc(s.queue, func(f subBatch) bool { return f.claim })
	if len(s.queue) == 0 {
		s.outage.over()
	}
	if b := s.claims.batch(); s.o.Socket.HelloClaims == 0 && len(b.lines) > 0 {
		s.queue = append([]subBatch{{batch: b, span: span{0, len(b.lines)}, claim: true}}, s.queue...)
	}
}

// takeBack moves the unconfirmed sub-batches to the front of the queue. Their
// pongs, and the errors before those, are then ignored.
func (s *stream) takeBack() {
	var again []subBatch
	for _, sent := range s.window.TakeUnconfirmed() {
		sent.Data.again = true
		again = append(again, sent.Data)
	}
	s.queue = append(again, s.queue...)
}

// drive is the loop of a connection.
func (s *stream) drive(ctx context.Context, conn *socketConn, in *inbox) (done bool, err error) {
	heard := time.Now()
	alarm := time.NewTimer(time.Second)
	defer alarm.Stop()
	for {
		conn.wire.Watchdog.SetLimit(s.silenceLimit())
		in.stall.SetLimit(s.stallLimit())
		s.window.Expire(time.Now())
		s.allowInput()
		if len(s.queue) > 0 && s.hasRoom() {
			if err := s.limit.pause(ctx); err != nil {
				return false, err
			}
			if err := s.launch(ctx, conn); err != nil {
				return false, s.broken(in, err)
			}
			continue
		}
		idle := s.isIdle()
		if idle && s.drained {
			return true, nil
		}
		var more <-chan *batch
		if !s.drained && len(s.queue) == 0 && s.hasRoom() {
			more = s.batches
		}
		select {
		case b, open := <-more:
			s.accept(b, open)
		case <-in.ready:
			heard = time.Now()
			results, err := in.take()
			for _, r := range results {
				if err := s.settle(r); err != nil {
					return false, err
				}
			}
			if err != nil {
				return false, s.broken(in, err)
			}
		case <-alarm.C:
			alarm.Reset(tick.Until(time.Second))
			if idle && time.Since(heard) > s.pingInterval() {
				if err := conn.write(ctx, []byte(`{"type":"ping"}`)); err != nil {
					return false, s.broken(in, err)
				}
			}
		case <-ctx.Done():
			return false, ctx.Err()
		}
	}
}

// hasRoom reports whether another sub-batch may be sent.
func (s *stream) hasRoom() bool {
	if s.oneByOne || s.limit.isRecent() {
		return len(s.window.Unconfirmed) == 0
	}
	return s.window.HasRoom()
}

// allowInput lets the feed read a little more than the window takes.
func (s *stream) allowInput() {
	if !s.o.Socket.JustInTime {
		return
	}
	if s.isIdle() {
		s.settledBytes = s.takenBytes // also the lines that were refused here
	}
	s.feed.allow(s.settledBytes + int64(s.window.Limit()) + minReadBytes)
}

// accept takes a batch of the input: lines that may not be sent are refused
// here, the rest is queued. With Strict the first such line ends the input, and
// only the lines ahead of it are still sent.
func (s *stream) accept(b *batch, open bool) {
	if !open {
		s.drained = true
		return
	}
	s.takenBytes = max(s.takenBytes, b.offset+int64(len(b.body)))
	s.screen(b)
	if err := s.refuseUnsent(b); err != nil {
		s.ending, s.drained = err, true
	}
	if len(b.lines) == 0 {
		s.finish(b)
		return
	}
	s.queue = append(s.queue, subBatch{batch: b, span: span{0, len(b.lines)}})
}

// screen removes lines that are not events with an id: the relay would execute
// a frame, and an error without an id cannot be matched to its line (R340).
// With Strict it keeps only the first refusal and the lines before it.
func (s *stream) screen(b *batch) {
	kept := b.lines[:0]
	for i, l := range b.lines {
		if s.o.Strict && len(b.refused) > 0 && b.refused[0].Line < l.number {
			break
		}
		session, reason := s.inspect(b.text(i))
		if reason != "" {
			if s.o.Strict {
				b.refused = b.refused[:0] // those lines come later
			}
			b.refused = append(b.refused, b.refusal(i, reason))
			continue
		}
		l.session = session
		l.ends = session != "" && s.o.Socket.Release != nil && s.leavesEnded(session)
		kept = append(kept, l)
	}
	b.lines = kept
	if s.o.Strict {
		b.refused = b.refused[:min(len(b.refused), 1)]
	}
}

// inspect returns the session that an event claims, "" for none, or a reason
// not to send it.
func (s *stream) inspect(text []byte) (session, reason string) {
	if err := s.scanner.Scan(text); err != nil {
		return "", client.Clean("invalid-json: " + err.Error())
	}
	typ, ok := s.scanner.Type()
	if !ok || !strings.Contains(string(typ), ".") {
		return "", "invalid-event: type must be a string with a dot, such as run.started"
	}
	ordinary := aep.ClassOf(string(typ)) == aep.ClassOrdinary
	if id, ok := s.scanner.StringMember("id"); !ok || id == "" {
		return "", "invalid-event: id must be a non-empty string"
	}
	if ordinary {
		session, _ = s.scanner.StringMember("session")
	}
	return session, ""
}

// launch sends as many of the first lines of the queue as the window takes, and their ping.
func (s *stream) launch(ctx context.Context, conn *socketConn) error {
	f := s.queue[0]
	if (s.oneByOne && !f.claim) || s.limit.isRecent() {
		f.to = f.from + 1
	}
	texts := s.texts[:0]
	end := f.from
	for ; end < f.to && !s.window.NeedsPing(); end++ {
		text := f.batch.text(end)
		s.window.Add(len(text))
		texts = append(texts, text)
		if l := f.batch.lines[end]; s.releases(l) {
			texts = append(texts, releaseFrame(l.session))
		}
	}
	f.to = end
	s.queue[0].from = end
	if end == s.queue[0].to {
		s.queue = s.queue[1:]
	}
	s.stats.Requests++
	if f.again {
		s.stats.Retries++
	}
	s.texts = append(texts, s.window.Ping(time.Now(), f))
	defer clear(s.texts)
	conn.wire.SetWindow(s.window.Limit())
	return conn.wire.Send(ctx, s.texts...)
}

// TooLong reports whether a connection failed because the relay found a line too
// long. If Options.Wait retries, Run finds that line and refuses it.
func TooLong(failure error) bool {
	closed, ok := errors.AsType[*client.Closed](failure)
	return ok && closed.Code == websocket.StatusMessageTooBig
}

// broken returns why a connection ended. If a message was too long and only one
// line was in flight, that counts against the line; with more, the next connection
// finds it.
func (s *stream) broken(in *inbox, err error) error {
	// Prefer the relay's close frame to the write error.
	results, cause := in.last()
	if cause != nil {
		err = cause
	}
	for _, r := range results {
		if err := s.settle(r); err != nil {
			return err
		}
	}
	err = client.SocketError(err)
	closed, ok := errors.AsType[*client.Closed](err)
	if !ok || !TooLong(err) {
		return err
	}
	s.oneByOne = true
	if sent := s.window.Unconfirmed; len(sent) == 1 && !sent[0].Data.claim && sent[0].Events == 1 {
		f := sent[0].Data
		s.outage.backoff.Reset() // the relay is there
		s.tooLongCloses++
		if s.tooLongCloses < maxTooLongCloses {
			return err
		}
		r := Refusal{Line: f.batch.lines[f.from].number, Reason: client.Join("longer than the relay takes", closed.Reason)}
		s.refuse(r)
		s.window.TakeUnconfirmed()
		s.advance(f)
		if err := s.strict(r); err != nil {
			return err
		}
	}
	return err
}
