package client

import (
	"cmp"
	"context"
	"maps"
	"net/url"
	"strconv"
	"time"
)

const (
	// maxSessions is how many claims the relay keeps for a connection (R146).
	maxSessions = 10_000
	// maxClaimBytes leaves room for the rest of a hello of 64 KiB (R332).
	maxClaimBytes = 48 << 10
)

// Session publishes the events of one piece of work, and fills in their id, time,
// source, epoch and seq.
type Session struct {
	// Immutable after construction.
	client  *Client
	name    string
	origin  []byte // the members that all its events have
	foreign bool   // known only from Send, so another emitter owns its seq

	// Guarded by client.mu.
	epoch, seq  int64 // of the next event; if foreign, of the last
	used, ended bool
	asking      int // open questions
}

// Session returns the session of this name, or a new one if the client has none or
// it has ended. An empty name generates one. In a fleet with owners, other
// publishers can neither write into the session nor receive its commands.
func (c *Client) Session(name string) *Session { return c.session(name, false) }

// SharedSession is like [Client.Session], but a new session is open to other publishers.
func (c *Client) SharedSession(name string) *Session { return c.session(name, true) }

func (c *Client) session(name string, shared bool) *Session {
	if name == "" {
		name = c.options.Agent + "-" + c.newID()
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if known := c.sessions[name]; known != nil {
		if s := known.Value.(*Session); !s.ended && !s.foreign {
			return s
		}
		c.forgetLocked(name)
	}
	s := c.newSession(name, shared)
	c.epoch = max(c.epoch+1, time.Now().UnixMilli())
	s.epoch = c.epoch
	s.touchLocked()
	return s
}

func (c *Client) newSession(name string, shared bool) *Session {
	origin := object{"source": c.source + "/session/" + url.PathEscape(name), "agent": c.options.Agent, "session": name}
	if !shared {
		origin["sluiceexclusive"] = true
	}
	return &Session{client: c, name: name, origin: inside(encode(origin))}
}

// knownSessionLocked returns the session of a name, or else a foreign one.
func (c *Client) knownSessionLocked(name string) *Session {
	if known := c.sessions[name]; known != nil {
		return known.Value.(*Session)
	}
	s := c.newSession(name, true)
	s.foreign = true
	return s
}

func (c *Client) forgetLocked(name string) {
	c.recent.Remove(c.sessions[name])
	delete(c.sessions, name)
}

// claimsLocked returns the sessions that a new connection takes over. Those with
// an open question claim themselves too, since it is sent again.
func (c *Client) claimsLocked() []string {
	names, size := []string{}, 0
	for e := c.recent.Front(); e != nil; e = e.Next() {
		if s := e.Value.(*Session); s.used && !s.ended {
			size += len(encode(s.name)) + 1
			if size > maxClaimBytes {
				break
			}
			names = append(names, s.name)
		}
	}
	return names
}

// Name returns the session's name.
func (s *Session) Name() string { return s.name }

// Emit queues an event and returns its id. Data is nil, JSON text as for
// [Client.Send], or a value that marshals to an object. With data, the attribute
// "capture" defaults to "full".
//
// If the queue is full, Emit waits until ctx ends, or fails with [KindFull] after
// [Options.Timeout] without progress. The relay validates the event later, and
// [Client.Flush] reports a refusal.
func (s *Session) Emit(ctx context.Context, typ string, data any, attributes ...Attributes) (id string, err error) {
	if err := checkEventType(typ); err != nil {
		return "", err
	}
	all := Attributes{}
	for _, more := range attributes {
		maps.Copy(all, more)
	}
	if _, named := all["sluiceexclusive"]; named {
		return "", usage("Session and SharedSession decide on sluiceexclusive")
	}
	c := s.client
	p := pending{id: c.newID(), typ: typ}
	if p.text, err = draft(p.id, typ, s.origin, data, all); err != nil {
		return "", err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if err := c.roomLocked(ctx, len(p.text)+positionBytes); err != nil {
		return "", err
	}
	s.noteLocked(typ)
	s.pushLocked(p)
	return p.id, nil
}

// noteLocked is called before a caller's event enters the queue.
func (s *Session) noteLocked(typ string) {
	s.used = true
	s.ended = typ == typeEnded || (s.ended && typ != "session.started")
	if typ == typeEnded {
		s.client.dismissLocked(func(q *question) bool { return q.session == s }, nil, "its session has ended")
	}
	s.touchLocked()
}

// touchLocked makes the session the most recently used.
func (s *Session) touchLocked() {
	c := s.client
	if known := c.sessions[s.name]; known != nil {
		c.recent.MoveToFront(known)
		return
	}
	for e := c.recent.Back(); e != nil && len(c.sessions) >= maxSessions; e = e.Prev() {
		if old := e.Value.(*Session); old.asking == 0 {
			c.forgetLocked(old.name)
		}
	}
	c.sessions[s.name] = c.recent.PushFront(s)
}

// pushLocked gives a draft its position (LINK-2), queues it and returns its text.
func (s *Session) pushLocked(p pending) []byte {
	p.text = append(p.text, `,"epoch":`...)
	p.text = strconv.AppendInt(p.text, s.epoch, 10)
	p.text = append(p.text, `,"seq":`...)
	p.text = strconv.AppendInt(p.text, s.seq, 10)
	p.text = append(p.text, '}')
	if !s.foreign {
		s.seq++
	}
	s.client.pushLocked(p)
	return p.text
}

// replyLocked queues an event of the client's own, even if the queue is full, and
// returns its text. Its cause is the command, or else its subject.
func (s *Session) replyLocked(typ string, data object, attributes Attributes, cause *Command) []byte {
	all := Attributes{"cause": attributes["subject"]}
	maps.Copy(all, attributes)
	if cause != nil {
		all["cause"] = cause.Event.ID
		if cause.By != "" {
			all["sluiceby"] = cause.By
		}
	}
	p := pending{id: s.client.newID(), typ: typ}
	var err error
	if p.text, err = draft(p.id, typ, s.origin, data, all); err != nil {
		// The parts of a reply are bounded, so only a huge name of the agent or session gets here.
		s.client.refusal = cmp.Or(s.client.refusal, err.(*Error))
		s.client.refusals++
		return nil
	}
	return s.pushLocked(p)
}
