package listing

import (
	"cmp"
	"fmt"
	"hash/maphash"
	"slices"
	"strconv"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/codec/rawjson"
	"github.com/sluice-relay/sluice/internal/aep/hub"
	"github.com/sluice-relay/sluice/internal/auth"
)

// connectionOverhead is about the text of a connection without its identity and sessions.
const connectionOverhead = 96

// connectionSeed is random, so that the order of the sockets and the page tokens reveal no
// memory addresses.
var connectionSeed = maphash.MakeSeed()

// connection is one socket of the list.
type connection struct {
	*hub.Socket
	fleet    *hub.Fleet
	sessions []string
	key      uint64 // orders the pages
}

// ConnectionPage asks for a part of the list (R1856). The zero value asks for all of it.
type ConnectionPage struct {
	Count int
	From  uint64 // the lowest key, which is the text of next in decimal
}

// NoConnections returns the body of GET /connections?limit=0 (R1857). It visits no socket.
// Any goroutine.
func (o Overview) NoConnections(g *auth.Grant) []byte {
	c, _ := o.CountsFor(g)
	return append(appendConnectionsEnd(o.appendConnectionsStart(nil, c), c), '}')
}

// Connections returns the body of GET /connections (R52), or nil at shutdown.
func (s *Queries) Connections(queue *Queue, g *auth.Grant, part ConnectionPage) (body []byte) {
	s.InTurn(queue, func() {
		o := NewOverview(s.hub)
		c, _ := o.CountsFor(g)
		list := o.visibleSockets(g)
		queue.turn.Yield()
		if g.Filter != nil {
			c.Connections = int64(len(list))
		}
		body = o.appendConnectionsStart(nil, c)
		if part.Count > 0 {
			body = appendConnectionPage(body, list, part, c)
			return
		}
		body = slices.Grow(body, textBytes(list))
		for i, k := range list {
			queue.turn.Yield()
			if i > 0 {
				body = append(body, ',')
			}
			body = k.append(body)
		}
		body = append(appendConnectionsEnd(body, c), '}')
	})
	return body
}

func (o Overview) appendConnectionsStart(dst []byte, c Counts) []byte {
	dst = c.Append(append(dst, `{"ok":true,"relay":{`...))
	dst = strconv.AppendBool(append(dst, `,"control":`...), o.hub.Auth.Enabled())
	return append(dst, `},"connections":[`...)
}

func appendConnectionsEnd(dst []byte, c Counts) []byte {
	return strconv.AppendInt(append(dst, `],"sse_subscribers":`...), c.Streams, 10)
}

// appendConnectionPage appends one page of the list and the end of the body. Pages are ordered
// by a hash of each socket's memory address. That key is stable for the socket's lifetime, and
// needs no extra field in every socket.
func appendConnectionPage(dst []byte, list []connection, part ConnectionPage, c Counts) []byte {
	for i := range list {
		list[i].key = maphash.Comparable(connectionSeed, list[i].Socket)
	}
	list = slices.DeleteFunc(list, func(k connection) bool { return k.key < part.From })
	slices.SortFunc(list, func(a, b connection) int { return cmp.Compare(a.key, b.key) })
	p := page{limit: part.Count}
	for _, k := range list {
		if !p.add(k.append(nil)) {
			break
		}
	}
	dst = appendConnectionsEnd(append(dst, p.join()...), c)
	if p.more {
		return fmt.Appendf(dst, `,"more":true,"next":"%d"}`, list[len(p.items)].key)
	}
	return append(dst, `,"more":false}`...)
}

// textBytes estimates the text of a list, so that a long one is not copied as it grows.
func textBytes(list []connection) (n int) {
	for _, k := range list {
		h := k.Greeting.Load()
		n += connectionOverhead + len(k.fleet.Name) + len(h.Identity) + len(h.Control)
		for _, name := range k.sessions {
			n += len(name) + len(`"",`)
		}
	}
	return n
}

// visibleSockets returns the sockets and claims that g may see (R648).
func (o Overview) visibleSockets(g *auth.Grant) (list []connection) {
	sessions := map[*hub.Socket][]string{}
	o.hub.EachClaim(g, func(session string, c *hub.Claimant) bool {
		k := c.Conn.Listed()
		sessions[k] = append(sessions[k], session)
		return true
	})
	for _, f := range o.hub.FleetsOf(g) {
		for _, k := range f.Sockets.Greeted() {
			list = append(list, connection{Socket: k, fleet: f, sessions: sessions[k]})
		}
	}
	return slices.DeleteFunc(list, func(k connection) bool { return g.Filter != nil && k.sessions == nil })
}

func (k connection) append(dst []byte) []byte {
	h := k.Greeting.Load()
	dst = rawjson.AppendQuoted(append(dst, `{"role":`...), h.Role)
	dst = appendOrNull(append(dst, `,"identity":`...), h.Identity)
	dst = appendOrNull(append(dst, `,"accepts":`...), acceptsRaw(h))
	dst = append(dst, `,"sessions":[`...)
	for i, name := range k.sessions {
		if i > 0 {
			dst = append(dst, ',')
		}
		dst = rawjson.AppendQuoted(dst, name)
	}
	dst = strconv.AppendInt(append(dst, `],"subscriptions":`...), int64(k.Subscriptions.Load()), 10)
	return append(append(dst, fleetText(k.fleet)...), '}')
}

func appendOrNull(dst, raw []byte) []byte {
	if len(raw) == 0 {
		return append(dst, "null"...)
	}
	return append(dst, raw...)
}

// acceptsRaw returns the declared `accepts` as it was written, or nil.
func acceptsRaw(h *aep.Hello) []byte {
	var sc aep.Scanner
	if h.Control == nil || sc.Scan(h.Control) != nil {
		return nil
	}
	raw, _ := sc.RawMember("accepts")
	return raw
}
