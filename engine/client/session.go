package client

import (
	"cmp"
	"context"
	"maps"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
)

// maxEpoch is the highest integer that every reader of JSON keeps exact.
const maxEpoch = 1<<53 - 1

// SessionOptions configures a new session.
type SessionOptions struct {
	// Shared opens the session to other publishers.
	Shared bool
	// Epoch orders this part of the session after those with a lower one. Nil takes the
	// clock's milliseconds. If the workers' clocks differ, pass the number of the turn.
	Epoch *int64
	// Source defaults to aep://HOST/agent/AGENT/session/NAME.
	Source string
	// Attributes go on every event that the client makes for the session, also after its
	// release. They must be extensions that neither the relay nor the client writes.
	Attributes Attributes
}

// Session publishes the events of one piece of work, and fills in their id, time,
// source, epoch and seq.
type Session struct {
	// Immutable after construction.
	client *Client
	name   string

	// Guarded by client.mu.
	source   string
	shared   bool
	next     position  // of the next event that it numbers
	sent     *position // of the last event from Send, while another emitter owns the seq
	passed   int64     // the highest epoch that the name has had, or -1
	byClock  bool      // its epoch comes from the clock, not from a caller
	foreign  bool      // known only from Send, so it has no epoch of its own
	emitted  bool      // Emit has numbered an event
	claimed  bool      // it has published since it was opened
	ended    bool      // by session.ended
	released bool      // by Release
	hasRun   bool      // it uses Run. Otherwise it may have runs that the client does not know.

	// Atomic.
	origin atomic.Pointer[origin]
}

type position struct{ epoch, seq int64 }

// Session returns the session of this name. It begins a new one, with a higher epoch,
// if the client has none or it has ended or been released. An empty name generates one.
// In a fleet with owners, other publishers can neither write into the session nor
// receive its commands.
func (c *Client) Session(name string) *Session {
	s, _ := c.OpenSession(name, SessionOptions{}) // only options can be wrong
	return s
}

// SharedSession is like [Client.Session], but a new session is open to other publishers.
func (c *Client) SharedSession(name string) *Session {
	s, _ := c.OpenSession(name, SessionOptions{Shared: true})
	return s
}

// OpenSession is [Client.Session] with options. It fails with [KindUsage] if the name
// has had that epoch or a higher one, or is open with another epoch, source or attributes.
func (c *Client) OpenSession(name string, o SessionOptions) (*Session, error) {
	if o.Epoch != nil && (*o.Epoch < 0 || *o.Epoch > maxEpoch) {
		return nil, usage("an epoch must be between 0 and 2^53-1, not %d", *o.Epoch)
	}
	attributes, err := sessionAttributes(o.Attributes)
	if err != nil {
		return nil, err
	}
	if name == "" {
		name = c.options.Agent + "-" + c.newID()
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if o.Epoch == nil {
		c.awaitClockLocked(name)
	}
	s := c.open.Get(name)
	if s.isInUseLocked() {
		if (o.Epoch != nil && *o.Epoch != s.next.epoch) || (o.Source != "" && o.Source != s.source) {
			return nil, usage("session %.100q is open with the epoch %d and the source %.200q: release it first", name, s.next.epoch, s.source)
		}
		if o.Attributes != nil && !maps.Equal(attributes, s.origin.Load().attributes) {
			return nil, usage("session %.100q is open with other attributes: release it first", name)
		}
		return s, nil
	}
	epoch, byClock, err := c.nextEpochLocked(name, o.Epoch)
	if err != nil {
		return nil, err
	}
	if s == nil || s.ended {
		s = &Session{client: c, name: name}
		s.openLocked()
	}
	s.describeLocked(o, attributes)
	s.foreign = false
	s.next.epoch = epoch
	s.passed = epoch
	s.byClock = byClock
	return s, nil
}

// isInUseLocked reports whether OpenSession returns an open session as it is. s may be nil.
func (s *Session) isInUseLocked() bool { return s != nil && !s.ended && !s.foreign }

// foreignSessionLocked returns a new session for the events of another emitter.
func (c *Client) foreignSessionLocked(name string) *Session {
	s := &Session{client: c, name: name, foreign: true, sent: &position{}, passed: -1}
	s.describeLocked(SessionOptions{Shared: true}, nil)
	return s
}

func (s *Session) describeLocked(o SessionOptions, attributes map[string]string) {
	s.source = cmp.Or(o.Source, s.client.source+"/session/"+url.PathEscape(s.name))
	members := object{"source": s.source, "agent": s.client.options.Agent, "session": s.name}
	maps.Copy(members, o.Attributes)
	s.shared = o.Shared
	s.origin.Store(&origin{inside(encode(members)), attributes})
}

// Name returns the session's name.
func (s *Session) Name() string { return s.name }

// Emit queues an event and returns its id. Data is nil, JSON text as for
// [Client.Send], or a value that marshals to an object. With data, the attribute
// "capture" defaults to "full".
//
// If the queue is full, Emit waits until ctx ends, or fails with [KindFull] after
// [Options.Timeout] without progress. With [Options.FailWhenFull] it fails at once. The
// relay validates the event later, and [Client.Flush] reports a refusal. The first event with
// usage that the relay would not count goes to [Options.OnProblem] too; see [Run.Usage].
func (s *Session) Emit(ctx context.Context, typ string, data any, attributes ...Attributes) (id string, err error) {
	if err := checkEventType(typ); err != nil {
		return "", err
	}
	all := Attributes{}
	for _, more := range attributes {
		maps.Copy(all, more)
	}
	c := s.client
	p := pending{id: c.newID(), typ: typ}
	if p.text, err = s.draft(p.id, typ, data, all); err != nil {
		return "", err
	}
	c.checkUsage(p)
	c.mu.Lock()
	defer c.mu.Unlock()
	if err := c.roomLocked(ctx, len(p.text)+positionBytes, !c.options.FailWhenFull); err != nil {
		return "", err
	}
	s.emitLocked(p, all)
	return p.id, nil
}

// emitLocked queues a caller's draft, for which there is room.
func (s *Session) emitLocked(p pending, attributes Attributes) {
	if !s.foreign {
		s.emitted = true
		s.sent = nil
	}
	s.noteLocked(p.typ)
	if endsRun(p.typ) {
		s.client.endRunLocked(s.name, attributes.run())
	}
	s.pushLocked(p)
	if p.typ == typeEnded {
		s.closeLocked()
	}
}

// sendLocked queues an event that another emitter has numbered.
func (c *Client) sendLocked(e Event, p pending) {
	s := c.latestLocked(e.Session)
	if s != nil && s.isLateAckLocked(e.Type) {
		s.queueLocked(p)
		return
	}
	if s == nil || s.released {
		s = c.foreignSessionLocked(e.Session)
		s.openLocked()
	}
	s.passed = max(s.passed, min(e.Epoch, maxEpoch-1))
	if !s.emitted {
		s.sent = &position{e.Epoch, e.Seq}
		s.ended = false
	}
	s.noteLocked(e.Type)
	s.queueLocked(p)
	if e.Type == typeEnded {
		s.closeLocked()
	}
}

// isLateAckLocked reports whether a caller's event only acknowledges a command of a
// session that is over. That must not open it again (R3352).
func (s *Session) isLateAckLocked(typ string) bool {
	return strings.HasPrefix(typ, "control.") && !s.isOpenLocked()
}

// noteLocked is called before a caller's event enters the queue. The event reopens a
// session that has only ended or been forgotten, unless that has a successor.
func (s *Session) noteLocked(typ string) {
	if s.isLateAckLocked(typ) {
		return
	}
	s.ended = typ == typeEnded || (s.ended && typ != "session.started")
	if typ == typeEnded {
		s.withdrawLocked("its session has ended")
	}
	if latest := s.client.latestLocked(s.name); !s.released && (latest == nil || latest == s) {
		s.openLocked()
	}
}

// endRunLocked aborts the replies of a run, and withdraws its questions (R3401).
func (c *Client) endRunLocked(name, run string) {
	if run == "" {
		return
	}
	c.forgetRunLocked(name, run)
	c.abortLocked(name, func(w *ReplyWriter) bool { return w.run == run })
	asking := slices.DeleteFunc(slices.Clone(c.asking[name]), func(q *question) bool { return q.Run != run })
	dismissLocked(asking, nil, withdrawn("its run has ended"))
}

// pushLocked gives a draft its position (LINK-2), queues it and returns its text.
func (s *Session) pushLocked(p pending) []byte {
	s.client.sendTextLocked(s.name)
	if s.sent == nil && !s.shared { // otherwise the other emitter's first event has decided
		p.text = append(p.text, `,"sluiceexclusive":true`...)
	}
	at := cmp.Or(s.sent, &s.next)
	p.text = append(p.text, `,"epoch":`...)
	p.text = strconv.AppendInt(p.text, at.epoch, 10)
	p.text = append(p.text, `,"seq":`...)
	p.text = strconv.AppendInt(p.text, at.seq, 10)
	p.text = append(p.text, '}')
	if s.sent == nil {
		s.next.seq++
	}
	s.queueLocked(p)
	return p.text
}

// reactLocked records an acknowledgement or the outcome of a question, and returns its
// text. Its cause is the command, or else its subject.
func (s *Session) reactLocked(typ string, data object, attributes Attributes, cause *Command) []byte {
	all := Attributes{"cause": attributes["subject"]}
	maps.Copy(all, attributes)
	if cause != nil {
		all["cause"] = cause.Event.ID
		if cause.By != "" {
			all["sluiceby"] = cause.By
		}
	}
	return s.recordLocked(typ, data, all)
}

// recordLocked queues an event of the client's own, even if the queue is full, and
// returns its text.
func (s *Session) recordLocked(typ string, data object, attributes Attributes) []byte {
	p := pending{id: s.client.newID(), typ: typ}
	var err error
	if p.text, err = s.draft(p.id, typ, data, attributes); err != nil {
		// Its parts are bounded, so only a huge name of the agent or session gets here.
		s.client.unreported.add(refusals{err.(*Error), 1})
		return nil
	}
	return s.pushLocked(p)
}
