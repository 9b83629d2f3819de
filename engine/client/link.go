package client

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/coder/websocket"
)

const (
	// A rate limit delays a pong, so a batch starts small and grows while pongs are
	// quick. A large one could time out and be resent for ever (R2755).
	firstBatch = 8
	maxBatch   = 1024
	quickPong  = 2 * time.Second
	// maxFlights batches are fewer events than readers remember to drop repeats.
	maxFlights = 4
	// lazyPing is how long a partial batch waits for more, while no call waits for it.
	lazyPing = 100 * time.Millisecond
	// caution is how long events go one at a time after a passing refusal. Only that
	// keeps a later event from overtaking a refused one (R2756).
	caution = time.Minute
	// claimsPerReminder is how many new claims may pass before the open questions are
	// resent to a relay that cannot release. It drops the quietest of maxSessions claims.
	claimsPerReminder = 2048
)

// link carries the queue to the relay over one connection after another. Messages
// take effect in order, so a pong confirms the events before its ping, except those
// that an error frame has named since the last pong.
type link struct {
	// Immutable after construction.
	*Client

	// Owned by run.
	connections attempts

	// Guarded by Client.mu.
	socket       *socket // of the latest connection
	doublings    int     // of the patience with a silent relay
	newClaims    int     // since the questions were last resent
	oversize     oversize
	resends      attempts // after passing refusals
	pausedUntil  time.Time
	carefulUntil time.Time
	pings        int64
	progress
}

// progress is how far one connection has got with the queue.
type progress struct {
	batch    int
	mayAsk   bool        // checkRouting has nothing more to find out
	first    [][]byte    // messages to write before the queue's
	suspects []*question // to resend one at a time, before the queue
	flights  []flight    // the oldest first
	written  int         // events of the queue
	unpinged int         // the last of those, which are in no flight yet
	begun    time.Time   // when the first of those was written
	refused  []value     // error frames since the last pong
}

// flight is a batch whose pong is due.
type flight struct {
	ping    int64
	count   int
	sent    time.Time
	suspect *question // resent alone, or nil
}

// startLocked starts the goroutines of the link and of the handlers.
func (c *Client) startLocked() {
	ctx, cancel := context.WithCancel(context.Background())
	l := &link{Client: c, connections: attempts{relay: c.relay}, resends: attempts{relay: c.relay}}
	var running sync.WaitGroup
	running.Go(func() { l.run(ctx) })
	c.stopLink = func() {
		cancel()
		running.Wait()
	}
	c.handled = make(chan struct{})
	go c.runHandlers()
}

func (l *link) run(ctx context.Context) {
	for {
		err := l.connection(ctx)
		if ctx.Err() != nil {
			return
		}
		if final := l.connections.final(err); final != nil {
			l.problems.report(final)
			l.fail(final)
			return
		}
		if refusal := l.noteOutage(err); refusal != nil {
			l.problems.report(refusal)
		}
		if l.connections.isNews {
			l.problems.report(l.relay.explain(err))
		}
		l.connections.pause(ctx, err)
	}
}

// noteOutage prepares for the next connection. It returns the refusal of an event that
// it gives up.
func (l *link) noteOutage(err error) (refusal error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.outage = err
	switch {
	case l.connections.isLockedOut():
		dismissLocked(l.questionsLocked(), nil, l.relay.explain(err))
	case errors.Is(err, errSilent) && len(l.flights) > 0:
		l.doublings = min(l.doublings+1, maxDoublings)
	case websocket.CloseStatus(err) == websocket.StatusMessageTooBig:
		refusal = l.noteTooLargeLocked()
	}
	l.progress = progress{}
	return refusal
}

// connection returns why one connection has ended.
func (l *link) connection(ctx context.Context) error {
	s, err := l.relay.dial(ctx, l.hello, "publish")
	if err != nil {
		return err
	}
	l.mu.Lock()
	l.socket = s
	l.outage = nil
	l.progress = progress{batch: firstBatch, mayAsk: s.hasGrant}
	// A relay without a history has lost the questions.
	if l.oversize.isRecent {
		l.oversize.isRecent = false
		l.newClaims = 0
		l.suspects = l.questionsLocked()
	} else {
		l.first = l.appendQuestionsLocked(nil)
	}
	l.first = append(l.first, l.pingLocked())
	l.mu.Unlock()

	stop := context.AfterFunc(ctx, s.close)
	defer stop()
	open, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	running.Go(func() { l.write(open, s) })
	running.Go(func() { l.refresh(open, s) })
	err = l.read(s)
	cancel()
	s.abandon()
	running.Wait()
	return err
}

// appendQuestionsLocked appends the open questions that have left the queue.
func (l *link) appendQuestionsLocked(texts [][]byte) [][]byte {
	l.newClaims = 0
	for _, q := range l.questionsLocked() {
		if q.isConfirmed() {
			texts = append(texts, q.text)
		}
	}
	return texts
}

func (l *link) hello() object {
	accepts := slices.AppendSeq([]string{typeRespond, typeCancel}, maps.Keys(l.options.Commands))
	slices.Sort(accepts)
	l.mu.Lock()
	defer l.mu.Unlock()
	return object{"role": "emitter", "identity": l.identity(), "capabilities": object{
		"control":      object{"accepts": slices.Compact(accepts)},
		"experimental": object{"senders": true, "sessions": l.claimsLocked(), "heartbeat_ms": l.options.Heartbeat.Milliseconds()},
	}}
}

// write leaves a failure to the reader, which may still find pongs before it.
func (l *link) write(ctx context.Context, s *socket) {
	var texts [][]byte
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		l.checkRouting(ctx)
		var due time.Time
		texts, due = l.next(texts[:0])
		if len(texts) > 0 {
			if s.write(texts...) != nil {
				return
			}
			clear(texts)
			continue
		}
		if !due.IsZero() {
			timer.Reset(time.Until(due))
		}
		select {
		case <-l.wake:
		case <-timer.C:
		case <-ctx.Done():
			return
		}
	}
}

// next appends the messages to write now. It also returns when more are due, or the
// zero time if only a wake can bring more.
func (l *link) next(texts [][]byte) (_ [][]byte, due time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	texts = append(texts, l.first...)
	l.first = nil
	texts, isResending := l.appendSuspectLocked(texts)
	if isResending {
		return texts, due
	}
	now := time.Now()
	batch, flights := l.batch, maxFlights
	if now.Before(l.carefulUntil) || l.settled < l.oversize.end {
		batch, flights = 1, 1
	}
	switch {
	case len(l.flights) >= flights, l.mustCheckRoutingLocked():
		return texts, due
	case now.Before(l.pausedUntil):
		return texts, l.pausedUntil
	case l.unpinged == 0:
		l.begun = now
	}
	for l.written < len(l.events) && l.unpinged < batch {
		texts = l.appendEntryLocked(texts, l.events[l.written])
		l.written++
		l.unpinged++
	}
	if l.unpinged == 0 {
		return texts, due
	}
	due = l.begun.Add(lazyPing)
	isAwaited := l.settled+int64(l.written-l.unpinged) < l.awaited
	if l.unpinged >= batch || isAwaited || !now.Before(due) {
		texts = append(texts, l.pingLocked())
	}
	return texts, due
}

// appendEntryLocked appends the messages for an entry of the queue.
func (l *link) appendEntryLocked(texts [][]byte, p pending) [][]byte {
	switch {
	case p.question != nil && errors.Is(p.question.err, errNoCommands):
		return texts
	case l.socket.canRelease:
	case p.isRelease():
		return texts
	case p.claims:
		l.newClaims++
		if l.newClaims >= claimsPerReminder {
			texts = l.appendQuestionsLocked(texts)
		}
	}
	return append(texts, p.text)
}

// watchLocked tells the watchdog whether a pong is due.
func (l *link) watchLocked() {
	var pinged time.Time
	if len(l.flights) > 0 {
		pinged = l.flights[0].sent
	}
	l.socket.wire.watchdog.expect(pinged, l.doublings)
}

// pingLocked returns a ping that makes a flight of the events since the last one.
func (l *link) pingLocked() []byte {
	l.pings++
	l.flights = append(l.flights, flight{ping: l.pings, count: l.unpinged, sent: time.Now()})
	l.unpinged = 0
	l.watchLocked()
	return []byte(`{"type":"ping","t":` + strconv.FormatInt(l.pings, 10) + "}")
}

// refresh replaces a signed token when half of its remaining life has passed (R2758).
func (l *link) refresh(ctx context.Context, s *socket) {
	for token := s.token; l.relay.renew != nil; {
		end, expires := expiry(token)
		if !expires || !sleep(ctx, max(time.Until(end)/2, time.Second)) {
			return
		}
		// After a failure the old token may still last until the next try.
		if fresh, err := l.relay.token(ctx, true); err == nil && fresh != token {
			token = fresh
			l.writeFirst(encode(object{"type": "refresh", "token": token}))
		}
	}
}

// writeFirst has the writer send a frame. It drops one that would pile up, since
// the connection is stuck then.
func (l *link) writeFirst(frame []byte) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.first) < len(l.questions)+16 {
		l.first = append(l.first, frame)
	}
	l.wakeLink()
}

func (l *link) read(s *socket) error {
	var previous value
	for {
		m, err := s.read(context.Background())
		if err != nil {
			return err
		}
		var problems []error
		switch typ := m.text("type"); {
		case typ == "ping":
			l.writeFirst([]byte(`{"type":"pong"}`))
		case typ == "pong" && integerOf(m.get("t")) != 0: // 0 is that of socket.probe
			problems, err = l.confirm(integerOf(m.get("t")))
		case typ == "error":
			problems = l.noteError(m)
		case strings.Contains(typ, "."):
			command := Command{Event: eventOf(m)}
			if previous.text("type") == "sender" && previous.text("id") == command.Event.ID {
				command.By = previous.text("grant")
			}
			l.receive(command)
		}
		previous = m
		for _, problem := range problems {
			l.problems.report(problem)
		}
		if err != nil {
			return err
		}
	}
}
