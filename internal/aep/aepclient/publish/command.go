package publish

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/internal/client"
)

// Types of commands (R140).
const (
	TypeCancel  = "control.cancel"
	TypePause   = "control.pause"
	TypeResume  = "control.resume"
	TypeRespond = "control.attention.respond"
	TypeSay     = aep.TypeInstruct
)

const (
	typeAccepted = "control.accepted"
	typeRejected = "control.rejected"

	// DefaultWindow is how long to wait for an acknowledgement.
	DefaultWindow = 10 * time.Second
	// resends is how often a command is sent within the window.
	resends = 4
	// flushInterval is how often a ping fetches the events that a relay with a
	// minimum delay holds back. A command's completion is such an event (R1032).
	flushInterval = 100 * time.Millisecond
)

// Errors of Command.
var (
	// ErrNoRoute means that no agent, or more than one, claims the session.
	ErrNoRoute = errors.New("the command has no target")
	// ErrUnclaimed is the ErrNoRoute of a session that no agent has claimed at any
	// attempt.
	ErrUnclaimed = fmt.Errorf("%w", ErrNoRoute)
	// ErrUnauthorized means that the relay does not route commands.
	ErrUnauthorized = errors.New("the relay does not accept commands")
)

// Decision is what became of a command.
type Decision uint8

// Decisions.
const (
	Unanswered Decision = iota // sent, and not acknowledged in time
	Accepted
	Rejected // by the agent, or by the relay for it (R393)
)

func (d Decision) String() string {
	return [...]string{"no answer", "accepted", "rejected"}[d]
}

// Result is the outcome of Command.
type Result struct {
	ID       string // the command's ID, which a retry may reuse
	Decision Decision
	Reason   string // of a rejection; safe for a terminal
	// Differs says that the agent rejected an answer for its digests (R1742).
	Differs bool
	// NotAsked says that it rejected an answer because the question is for others (R2545).
	NotAsked bool
	// Withheld says that it rejected an answer because the sender's ceiling hid the question (R2540).
	Withheld bool
	// Refusal is why a later copy of an Unanswered command was refused, or nil. An
	// earlier copy may have been applied.
	Refusal error
	// End is the event that reports the command's completion, nil if it was not
	// awaited or did not arrive. EndType is its type.
	End     []byte
	EndType string
}

// Order is a command to the agent of a session (AEP-0004).
type Order struct {
	Type    string
	Session string
	Run     string          // attribute run, "" for none
	Subject string          // attribute subject: the attention request of TypeRespond
	Capture string          // level of Data, "" for metadata
	Data    json.RawMessage // nil for none

	// ID is the command's id, "" for a new one. An agent obeys an id once and
	// repeats its acknowledgement when it comes again.
	ID     string
	Source string // URI of the sender
	Agent  string // name of the sender

	// Window is how long to wait for the acknowledgement, 0 for DefaultWindow.
	Window time.Duration
	// Wait is how long to wait for an accepted command to complete; 0 does not
	// wait.
	Wait time.Duration
	// Reconnect is how long an agent that is not connected gets to come back.
	Reconnect time.Duration
	// Spare, if set and still open, is the first connection.
	Spare *Spare

	// Message gets the text of each message about the command. Decided gets the
	// decision once, before the wait for completion. Notice gets sentences about
	// delays. All may be nil.
	Message func(text []byte)
	Decided func(Result)
	Notice  func(string)
}

// envelope is the command as an event.
type envelope struct {
	AEP     string          `json:"aep"`
	ID      string          `json:"id"`
	Type    string          `json:"type"`
	Subject string          `json:"subject,omitempty"`
	Time    string          `json:"time"`
	Source  string          `json:"source"`
	Agent   string          `json:"agent"`
	Session string          `json:"session"`
	Run     string          `json:"run,omitempty"`
	Cause   string          `json:"cause,omitempty"`
	Capture string          `json:"capture,omitempty"`
	Data    json.RawMessage `json:"data,omitempty"`
}

// text encodes the command. Retries reuse the result.
func (o *Order) text(now time.Time) ([]byte, error) {
	e := envelope{
		AEP: "0.1", ID: o.ID, Type: o.Type, Subject: o.Subject, Time: now.UTC().Format(time.RFC3339Nano),
		Source: o.Source, Agent: o.Agent, Session: o.Session, Run: o.Run, Capture: o.Capture, Data: o.Data,
	}
	if o.Type == TypeRespond {
		e.Cause = o.Subject // a response is caused by its request
	}
	return json.Marshal(e)
}

// Command sends a command and waits for its acknowledgement and, optionally,
// its completion. Until it is acknowledged, the same text is resent, also after
// a reconnect: the relay routes it again (R399), and the agent executes each id
// once. The subscription includes a replay, so an acknowledgement is not missed
// during a disconnect. Refusals that pass by themselves are retried within the
// window (retry.go).
//
// Unanswered, Accepted and Rejected are results, not errors. The errors are
// ErrNoRoute, ErrUnauthorized, ErrFinal, ErrGaveUp if the command could not be
// sent within the window, and ctx.Err(). While a copy may have arrived, no refusal
// is an error: the command is Unanswered (R1743).
func Command(ctx context.Context, relay *client.Relay, o Order) (Result, error) {
	if o.ID == "" {
		o.ID = rand.Text()
	}
	if o.Window <= 0 {
		o.Window = DefaultWindow
	}
	if o.Message == nil {
		o.Message = func([]byte) {}
	}
	if o.Decided == nil {
		o.Decided = func(Result) {}
	}
	if o.Notice == nil {
		o.Notice = func(string) {}
	}
	text, err := o.text(time.Now())
	if err != nil {
		return Result{}, fmt.Errorf("%w: %w", ErrFinal, err)
	}
	c := &command{
		relay: relay.WithoutRedirects(), order: o, text: text, result: Result{ID: o.ID},
		window: time.NewTimer(o.Window), outage: newOutage(o.Window, o.Notice),
	}
	defer c.window.Stop()
	for done, err := c.firstConnection(ctx); ; done, err = c.connection(ctx, func() {}) {
		switch {
		case done:
			return c.result, nil
		case ctx.Err() != nil:
			return c.result, ctx.Err()
		case errors.Is(err, ErrFinal), errors.Is(err, ErrNoRoute), errors.Is(err, ErrUnauthorized),
			errors.Is(err, ErrGaveUp):
			if c.mayHaveArrived() {
				c.result.Refusal = err
				return c.result, nil
			}
			return c.result, err
		}
		if err := c.outage.wait(ctx, err); err != nil {
			if errors.Is(err, ErrGaveUp) && c.sent {
				return c.result, nil
			}
			return c.result, err
		}
	}
}

// command is the state of one call of Command. One goroutine uses it.
type command struct {
	relay  *client.Relay
	order  Order
	text   []byte
	result Result
	outage outage

	window *time.Timer // timeout for the acknowledgement, then for completion
	ack    *message
	sent   bool // at least once, over any connection

	begun   time.Time
	routed  int    // copies that may have arrived: sent, and not refused for certain
	claimed bool   // a refusal has shown that the session has an agent
	retried string // code of the last refusal that was retried
}

// firstConnection is connection, but takes turns with the caller's other steps if connections
// are limited. Nothing is sent until then, so the wait does not use up the window.
func (c *command) firstConnection(ctx context.Context) (done bool, err error) {
	err = c.relay.InLongTurn(ctx, func(admitted func()) (err error) {
		c.begun = time.Now()
		c.window.Reset(c.order.Window)
		done, err = c.connection(ctx, admitted)
		return err
	})
	return done, err
}

// connection continues the command on a new connection, and calls connected once that is open.
// done reports whether the result is final.
func (c *command) connection(ctx context.Context, connected func()) (done bool, err error) {
	t := &commandConn{command: c}
	conn, err := c.connect(ctx, t.firstSubscriptions())
	if err != nil {
		return false, err
	}
	connected()
	t.conn = conn
	ctx, cancel := context.WithCancel(ctx)
	messages := make(chan *message)
	broken := make(chan error, 1)
	read := make(chan struct{})
	go func() {
		defer close(read)
		for {
			m, err := conn.read(ctx)
			if err != nil {
				broken <- err
				return
			}
			select {
			case messages <- m:
			case <-ctx.Done():
				return
			}
		}
	}()
	defer func() {
		cancel()
		conn.abandon()
		<-read
	}()
	t.again = time.NewTicker(max(c.order.Window/resends, 10*time.Millisecond))
	defer t.again.Stop()
	alarm := time.NewTicker(idlePing)
	defer alarm.Stop()
	heard := time.Now()
	for {
		select {
		case m := <-messages:
			heard = time.Now()
			if m.Type == "subscribed" && m.Delay != nil && c.order.Wait > 0 {
				alarm.Reset(flushInterval)
			}
			if done, err := t.handle(ctx, m); done || err != nil {
				return done, err
			}
		case err := <-broken:
			return false, client.SocketError(err)
		case <-t.again.C:
			if c.ack == nil && t.open {
				err = t.send(ctx)
			}
		case <-alarm.C:
			if time.Since(heard) > silence {
				return false, silenceError(silence)
			}
			err = conn.write(ctx, []byte(`{"type":"ping"}`))
		case <-c.window.C:
			if c.ack == nil && !c.sent {
				return false, fmt.Errorf("%w: the relay did not answer a subscribe in time", ErrGaveUp)
			}
			return true, nil
		case <-ctx.Done():
			return false, ctx.Err()
		}
		if err != nil {
			return false, client.SocketError(err)
		}
	}
}

// Subscription IDs.
const (
	ackSub = "ack"
	endSub = "end"
)

// commandConn is the state of a command on one connection.
type commandConn struct {
	*command
	conn  *socketConn
	again *time.Ticker // for the next copy
	open  bool         // subscribed to the acknowledgement
	ends  bool         // subscribed to the completion

	rejections int // of the agent
}

type subscribeFrame struct {
	Type   string         `json:"type"`
	ID     string         `json:"id"`
	Filter map[string]any `json:"filter"`
	From   []any          `json:"from,omitempty"`
	Delay  string         `json:"delay"`
}

// firstSubscriptions returns the frames that begin a connection. The last subscribes to events
// caused by the command, with a full replay.
func (t *commandConn) firstSubscriptions() (frames [][]byte) {
	if !t.sent || t.ack != nil {
		frames = t.endSubscription()
	}
	filter := Narrow(map[string]any{}, "session", t.order.Session)
	return append(frames, subscribeFrame{
		ID:     ackSub,
		Filter: Narrow(filter, "cause", t.order.ID),
		From:   []any{map[string]any{"session": t.order.Session}},
	}.text())
}

// endSubscription returns the frame, if one is still needed, that subscribes to events that may
// complete the command. It starts at the acknowledgement if there is one.
func (t *commandConn) endSubscription() [][]byte {
	types := t.order.endTypes()
	if t.ends || t.order.Wait <= 0 || len(types) == 0 {
		return nil
	}
	t.ends = true
	f := subscribeFrame{ID: endSub, Filter: Narrow(map[string]any{"type": types}, "session", t.order.Session)}
	if t.ack != nil {
		at := map[string]any{"session": t.order.Session, "seq": t.ack.Seq}
		if t.ack.Epoch != "" {
			at["epoch"] = t.ack.Epoch
		}
		f.From = []any{at}
	}
	return [][]byte{f.text()}
}

func (f subscribeFrame) text() []byte {
	f.Type, f.Delay = "subscribe", "0"
	text, _ := json.Marshal(f) // it has only strings, and numbers that were decoded from JSON
	return text
}

func (t *commandConn) send(ctx context.Context) error {
	t.sent = true
	t.routed++
	return t.conn.write(ctx, t.text)
}

// handle processes a message. done reports whether the result is final.
func (t *commandConn) handle(ctx context.Context, m *message) (done bool, err error) {
	switch id := stringOf(m.ID); {
	case m.Type == "subscribed" && id == ackSub:
		t.open = true
		if t.ack == nil {
			return false, t.send(ctx)
		}
	case m.Type == "error" && (id == ackSub || id == endSub):
		return false, fmt.Errorf("%w: the relay says %s", ErrFinal, m.why())
	case m.Type == "error" && m.cause() == t.order.ID && t.ack == nil:
		if m.Code != aep.CodeUnconfirmed {
			t.routed--
		}
		if t.retry(m) {
			return false, nil
		}
		t.order.Message(m.text)
		return t.refused(m)
	case m.Session != t.order.Session:
	case (m.Type == typeAccepted || m.Type == typeRejected) && m.cause() == t.order.ID:
		return t.acknowledged(ctx, m)
	case t.order.isEnd(m, t.ack != nil) && t.result.End == nil:
		t.order.Message(m.text)
		t.result.End, t.result.EndType = m.text, m.Type
		return t.ack != nil, nil
	}
	return false, nil
}

// refused acts on an error of the relay about the command (R390 to R393).
func (t *commandConn) refused(m *message) (done bool, err error) {
	if m.Code == aep.CodeUnavailable || m.Code == aep.CodeUnconfirmed {
		// A failover. Reconnect and resend, since another node may be healthy.
		return false, fmt.Errorf("the relay says %s", m.why())
	}
	if t.mayHaveArrived() {
		t.awaitOtherCopies(fmt.Errorf("the relay says %s", m.why()))
		return false, nil
	}
	t.result.Refusal = nil
	switch m.Code {
	case "unsupported":
		t.result.Decision, t.result.Reason = Rejected, m.why()
		t.order.Decided(t.result)
		return true, nil
	case "unauthorized":
		if t.conn.hello.May != nil {
			break // the reason names what the grant lacks
		}
		return false, fmt.Errorf("%w (%s): it routes them only when it has a token: "+
			"start it with AEP_TOKEN, and give the same to this command", ErrUnauthorized, m.why())
	case "no-route":
		err = ErrUnclaimed
		if t.claimed {
			err = ErrNoRoute
		}
		return false, fmt.Errorf("%w (%s): the agent of the session is not connected over a WebSocket", err, m.why())
	case "ambiguous":
		return false, fmt.Errorf("%w (%s): more than one connection or fleet sends events of the session", ErrNoRoute, m.why())
	}
	return false, fmt.Errorf("%w: the relay says %s", ErrFinal, m.why())
}

// acknowledged records the agent's decision. The agent repeats it for each copy
// of the command; the first one counts.
func (t *commandConn) acknowledged(ctx context.Context, m *message) (done bool, err error) {
	if t.ack != nil {
		return false, nil
	}
	if m.Type == typeRejected && t.doubts(m) {
		return false, nil
	}
	t.ack = m
	t.result.Refusal = nil
	t.outage.over()
	t.order.Message(m.text)
	if m.Type == typeRejected {
		why := rejectionOf(m)
		t.result.Decision = Rejected
		t.result.Reason = why.String()
		t.result.Differs = why.differs
		t.result.NotAsked = why.notAsked
		t.result.Withheld = why.withheld
		t.order.Decided(t.result)
		return true, nil
	}
	t.result.Decision = Accepted
	t.order.Decided(t.result)
	if t.order.Wait <= 0 || t.result.End != nil {
		return true, nil
	}
	t.window.Reset(t.order.Wait)
	t.outage.timeout = t.order.Wait
	if frames := t.endSubscription(); frames != nil {
		return false, t.conn.wire.Send(ctx, frames...)
	}
	return false, nil
}
