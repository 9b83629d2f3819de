package serve

import (
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"
)

// Limits of a Tally.
const (
	// TallyExamples is how many examples a Tally keeps for each reason.
	TallyExamples = 3
	maxReasons    = 256 // further ones are counted as "other"
	maxTextBytes  = 256
)

// Reasons for Peer.NoteEnd that all protocols share.
const (
	ReasonClient   = "closed-by-client"
	ReasonOperator = "disconnected-by-operator"
)

// Identity says who is on a connection. Unknown fields are empty.
type Identity struct {
	Surface      string
	Name         string // chosen by the client
	Fleet, Grant string
}

// IdentityHandler is a StreamHandler that knows who its peer is.
type IdentityHandler interface {
	Identity() Identity
}

// Example is one occurrence of a reason. It must hold no secret, query or payload.
type Example struct {
	At     time.Time
	Client netip.Addr
	Identity
	Detail      string
	QueuedBytes int64
}

// Reason is a row of a Tally.
type Reason struct {
	Name     string
	Count    int64
	Examples []Example // the latest, in any order
}

// Tally counts occurrences by reason and keeps the last examples of each, so that
// a frequent reason hides no other. The zero value is empty. Any goroutine.
type Tally struct {
	mu      sync.Mutex
	reasons map[string]*Reason
}

// Add counts one occurrence. reason is a label, never a client's text.
func (t *Tally) Add(reason string, e Example) {
	e.Name, e.Detail = clipText(e.Name), clipText(e.Detail)
	t.mu.Lock()
	defer t.mu.Unlock()
	r := t.reasons[reason]
	if r == nil && len(t.reasons) >= maxReasons {
		reason = "other"
		r = t.reasons[reason]
	}
	if r == nil {
		if t.reasons == nil {
			t.reasons = map[string]*Reason{}
		}
		r = &Reason{Name: strings.Clone(reason), Examples: make([]Example, TallyExamples)}
		t.reasons[r.Name] = r
	}
	r.Examples[r.Count%TallyExamples] = e
	r.Count++
}

// clipText copies the start of a long text, so that the rest can be freed.
func clipText(s string) string {
	if len(s) <= maxTextBytes {
		return s
	}
	return strings.ToValidUTF8(s[:maxTextBytes], "") + "…"
}

// Redact leaves only the time of the examples that match. They still count. match must
// not use the Tally.
func (t *Tally) Redact(match func(Example) bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, r := range t.reasons {
		for i, e := range r.Examples {
			if match(e) {
				r.Examples[i] = Example{At: e.At}
			}
		}
	}
}

// Reasons returns a copy of the rows, in any order.
func (t *Tally) Reasons() []Reason {
	t.mu.Lock()
	defer t.mu.Unlock()
	list := make([]Reason, 0, len(t.reasons))
	for _, r := range t.reasons {
		list = append(list, Reason{r.Name, r.Count, slices.Clone(r.Examples[:min(r.Count, TallyExamples)])})
	}
	return list
}

// Disconnects returns why the worker's peers ended. Any goroutine.
func (w *Worker) Disconnects() *Tally { return &w.disconnects }

// Refusals returns why the worker refused requests. Any goroutine.
func (w *Worker) Refusals() *Tally { return &w.refusals }

func (c *Conn) example(detail string) Example {
	e := Example{At: c.w.loop.Now(), Client: c.clientAddr(), Detail: detail}
	if c.peer != nil {
		e.Identity = c.peer.identity()
	}
	return e
}

func (p *Peer) identity() Identity {
	if h, ok := p.handler.(IdentityHandler); ok {
		return h.Identity()
	}
	return Identity{}
}

func (c *Conn) noteRefusal(reason, detail string) { c.w.refusals.Add(reason, c.example(detail)) }

// NoteRefusal records in Worker.Refusals that a message of the peer was refused.
func (p *Peer) NoteRefusal(reason, detail string) {
	if !p.gone {
		p.c.noteRefusal(reason, detail)
	}
}

// NoteEnd records in Worker.Disconnects why the peer ends. Call it just before
// ending the peer. The first reason counts.
func (p *Peer) NoteEnd(reason string) {
	if w := p.c.w; !p.gone && w.ending != p {
		w.ending = p
		e := p.c.example("")
		e.Identity, e.QueuedBytes = p.identity(), p.QueuedBytes()
		w.disconnects.Add(reason, e)
	}
}

// noteEnd is NoteEnd for the connection's peer, if it has one.
func (c *Conn) noteEnd(reason string) {
	if c.peer != nil {
		c.peer.NoteEnd(reason)
	}
}
