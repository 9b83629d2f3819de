package access

import (
	"fmt"
	"slices"

	"github.com/sluice-relay/sluice/internal/testrig/poll"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

// dial opens a socket whose hello tries to claim a session.
func (w *world) dial(g *grant) {
	socket, err := relaytest.DialWS(w.relay.Addr(), "/socket", relaytest.WSOptions{Token: g.token})
	w.check(err)
	c, name := w.newClient(g), pick(w, sessionNames...)
	c.socket, c.conn, c.role, c.agent = socket, socket.Conn, pick(w, "emitter", "consumer", "both", "both"), pick(w, agents...)
	c.senders = w.oneIn(2)
	w.clients = append(w.clients, c)
	c.send(w.json(object{
		"type": "hello", "versions": []string{"0.1"}, "role": c.role, "identity": object{"agent": c.agent, "instance": c.name},
		"capabilities": object{"experimental": object{"sessions": []string{name}, "senders": c.senders}},
	}))
	c.expect("hello")
	if !w.mayUse(g, name) || !g.actsIn(name) || g.fleet.held(name) == nil && !g.filter.ownsClaim(c, name) {
		c.expect("unauthorized")
	} else if c.role != "consumer" {
		c.claims[name] = true
	}
}

func (w *world) leave(c *client) {
	w.note("%s leaves", c.name)
	if c.socket != nil {
		c.sync()
	}
	c.conn.Close()
	w.clients = where(w.clients, func(o *client) bool { return o != c })
	poll.Until(w.t, "the relay notices the disconnect", func() bool {
		var got counts
		w.get(w.grants[0], "/healthz", &got)
		want := w.counts(w.grants[0])
		return got.Connections <= want.Connections && got.Subscribers <= want.Subscribers
	})
}

// accept records an event and makes the live readers expect it.
func (w *world) accept(g *grant, e *event) {
	e.fleet.stamp(g, e)
	w.history = append(w.history, e)
	if !e.NoSeq {
		w.buffer(e)
	}
	for _, c := range w.clients {
		for _, v := range c.subs {
			c.expected = append(c.expected, c.grant.shown(v, e)...)
		}
	}
}

func (w *world) publish(c *client) {
	e := w.randomEvent(c.grant.fleet, eventTypes)
	c.send(e.JSON())
	if !w.mayPublish(c.grant, e) {
		c.expect("unauthorized")
		return
	}
	if !e.NoSeq && c.role != "consumer" {
		c.claims[e.Session] = true
	}
	w.accept(c.grant, e)
}

func (w *world) command(c *client) {
	g, e := c.grant, w.randomEvent(c.grant.fleet, commandTypes)
	c.send(e.JSON())
	targets := where(w.clients, func(o *client) bool { return g.reaches(o, e.Session) })
	holdsToo := func(f *fleet) bool { return g.sees(f) && f != targets[0].grant.fleet && f.uses(e.Session) }
	switch {
	case !g.can("control") || !g.filter.allows("type", e.Type):
		c.expect("unauthorized")
	case len(targets) == 0:
		c.expect("no-route")
	case !g.mayCommand(e.Type, ownerBehind(targets, e.Session)):
		c.expect("unauthorized")
	case len(targets) > 1 || slices.ContainsFunc(w.fleets, holdsToo):
		c.expect("ambiguous")
	default:
		e.fleet = targets[0].grant.fleet
		targets[0].expected = append(targets[0].expected, e.seenAt(everything.ceiling)) // as it was sent
		if targets[0].senders {
			targets[0].expected = append(targets[0].expected, fmt.Sprint("sender ", e.ID, " ", g.label))
		}
		w.accept(g, e) // the audit copy
	}
}

// subscribe adds or replaces a subscription.
func (w *world) subscribe(c *client) {
	id, v := pick(w, "a", "b"), w.randomView()
	from, replay := w.randomFrom(c.grant, v)
	c.send(w.json(object{"type": "subscribe", "id": id, "filter": v.filter, "capture": levels[v.ceiling], "from": from}))
	if !c.grant.can("observe") {
		c.expect("unauthorized")
		return
	}
	c.subs[id] = v
	c.expect(append(replay, "subscribed")...)
}

func (w *world) roster(c *client) {
	c.send(`{"type":"roster"}`)
	if !c.grant.can("observe") || c.role == "emitter" {
		c.expect("unauthorized")
		return
	}
	var claims []string
	for _, o := range w.clients {
		for _, name := range o.claimsShownTo(c.grant) {
			claims = append(claims, o.name+":"+name)
		}
	}
	c.expect(fmt.Sprint("roster ", sorted(claims)))
}

// refresh offers a token, which must have the socket's rights (R651).
func (w *world) refresh(c *client) {
	g, next, reply := c.grant, pick(w, w.grants...), "unauthorized"
	if next.fleet == g.fleet && next.allFleets == g.allFleets && next.ceiling == g.ceiling && next.filter.equal(g.filter) &&
		slices.Equal(where(rights, next.can), where(rights, g.can)) && (!g.fleet.hasOwners || g.person == next.person) {
		reply = "refreshed"
	}
	c.send(w.json(object{"type": "refresh", "token": next.token}))
	c.expect(reply)
	if reply == "refreshed" {
		c.grant = next
	}
}
