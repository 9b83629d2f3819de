package keptfaults

import (
	"context"
	"encoding/json"
	"fmt"
	"sync"
	"time"

	"github.com/sluice-relay/sluice/codec/digest"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

// event is an event or a frame, as far as the tests read it.
type event struct {
	ID, Type, Session, Cause string
	Subject                  string
	Code, Detail             string // of an error frame
	Key                      string `json:"sluicekey"`
	Asker                    string `json:"sluiceasker"`
	By                       string `json:"sluiceby"`
	Reason                   string `json:"sluicereason"`
	IsKept                   bool   `json:"sluicekept"`
	Data                     json.RawMessage
}

// order is a command. Its copies have the same bytes.
type order struct {
	id   string
	text string
}

// newOrder returns the command for "allow", "deny" or "stop" on a question.
func newOrder(question event, choice string) order {
	command := relaytest.Command("control.cancel", question.Session)
	command.ID = relaytest.NewID()
	command.Time = time.Now().UTC().Format(time.RFC3339Nano)
	command.Data = `{"scope":"session"}`
	if choice != "stop" {
		sum, _ := digest.Of(question.Data)
		command.Type = "control.attention.respond"
		command.Subject = question.ID
		command.Cause = question.ID
		command.Data = string(encode(object{"answer": object{"option": choice}, "sluicedigests": []string{sum}}))
	}
	return order{command.ID, command.JSON()}
}

// desk is a person's open connection. Any goroutine may use it.
type desk struct {
	// Immutable after construction.
	ws     *relaytest.WS
	closed chan struct{}

	// Guarded by mu, which also orders the writes.
	mu      sync.Mutex
	waiting map[string]chan event // by the command's ID
}

// openDesk subscribes to the events that a filter selects. It passes them to see, one
// at a time, except for the acknowledgements, which send needs.
func (n *node) openDesk(grant string, filter object, see func(event)) (*desk, error) {
	ws, err := relaytest.DialWS(n.addr, "/socket", relaytest.WSOptions{Token: tokenOf(grant)})
	if err != nil {
		return nil, err
	}
	d := &desk{ws: ws, closed: make(chan struct{}), waiting: map[string]chan event{}}
	// A failed write shows in the next read.
	_ = ws.SendJSON(object{"type": "hello", "versions": []string{"0.1"}, "role": "consumer", "identity": object{"agent": "desk"}})
	_ = ws.SendJSON(object{"type": "subscribe", "id": "acks", "delay": "0", "filter": filter})
	for {
		e, err := d.next()
		if err != nil || e.Type == "error" {
			_ = ws.Close()
			return nil, fmt.Errorf("subscribing: %v %s %s", err, e.Code, e.Detail)
		}
		if e.Type == "subscribed" {
			go d.read(see)
			return d, nil
		}
	}
}

func (d *desk) next() (e event, _ error) {
	m, err := d.ws.Next(poll.Patience)
	if err == nil && m.Opcode == relaytest.OpText {
		err = json.Unmarshal(m.Data, &e)
	}
	return e, err
}

func (d *desk) read(see func(event)) {
	defer close(d.closed)
	for {
		e, err := d.next()
		if err != nil {
			return
		}
		switch e.Type {
		case "ping":
			d.write(`{"type":"pong"}`)
		case "control.accepted", "control.rejected", "error":
			d.mu.Lock()
			if verdict := d.waiting[e.Cause]; verdict != nil {
				verdict <- e
				delete(d.waiting, e.Cause)
			}
			d.mu.Unlock()
		default:
			if e.Session != "" { // it is no frame
				see(e)
			}
		}
	}
}

func (d *desk) write(text string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	_ = d.ws.SendText(text) // the reader notices a broken connection
}

func (d *desk) close() {
	_ = d.ws.Close()
	<-d.closed
}

// The verdicts on a command that are no refusal.
const (
	accepted    = "accepted"
	unconfirmed = "unconfirmed" // it may have been applied
)

// send returns accepted, unconfirmed, "rejected", or the code of the relay's refusal.
func (d *desk) send(ctx context.Context, o order) string {
	verdict := make(chan event, 1)
	d.mu.Lock()
	d.waiting[o.id] = verdict
	d.mu.Unlock()
	d.write(o.text)
	select {
	case e := <-verdict:
		switch e.Type {
		case "control.accepted":
			return accepted
		case "control.rejected":
			return "rejected"
		}
		return e.Code
	case <-d.closed:
	case <-ctx.Done():
	}
	return unconfirmed
}

// ackWait is how long a person waits before she sends a command again.
const ackWait = 2 * time.Second

// sendOnce sends a command over a new connection. It returns "" if it could not.
func (n *node) sendOnce(grant string, o order) string {
	d, err := n.openDesk(grant, object{"cause": o.id}, func(event) {})
	if err != nil {
		return ""
	}
	defer d.close()
	ctx, cancel := context.WithTimeout(n.tb.Context(), ackWait)
	defer cancel()
	return d.send(ctx, o)
}
