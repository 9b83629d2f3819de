package listing

import (
	"slices"
	"strconv"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/codec/jsontext"
	"github.com/sluice-relay/sluice/internal/aep/hub"
	"github.com/sluice-relay/sluice/internal/auth"
)

// connection is one socket of the list.
type connection struct {
	*hub.Socket
	fleet    *hub.Fleet
	sessions []string
}

// Connections returns the body of GET /connections (R52). Off the loops.
func (o Overview) Connections(g *auth.Grant) []byte {
	c, _ := o.CountsFor(g)
	list := o.visibleSockets(g)
	if g.Filter != nil {
		c.Connections = int64(len(list))
	}
	body := c.Append([]byte(`{"ok":true,"relay":{`))
	body = append(body, `,"control":`...)
	body = strconv.AppendBool(body, o.hub.Auth.Enabled())
	body = append(body, `},"connections":[`...)
	for i, k := range list {
		if i > 0 {
			body = append(body, ',')
		}
		body = k.append(body)
	}
	body = append(body, `],"sse_subscribers":`...)
	body = strconv.AppendInt(body, c.Streams, 10)
	return append(body, '}')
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
			list = append(list, connection{k, f, sessions[k]})
		}
	}
	return slices.DeleteFunc(list, func(k connection) bool { return g.Filter != nil && k.sessions == nil })
}

func (k connection) append(dst []byte) []byte {
	h := k.Greeting.Load()
	dst = jsontext.AppendQuoted(append(dst, `{"role":`...), h.Role)
	dst = appendOrNull(append(dst, `,"identity":`...), h.Identity)
	dst = appendOrNull(append(dst, `,"accepts":`...), acceptsRaw(h))
	dst = append(dst, `,"sessions":[`...)
	for i, name := range k.sessions {
		if i > 0 {
			dst = append(dst, ',')
		}
		dst = jsontext.AppendQuoted(dst, name)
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
