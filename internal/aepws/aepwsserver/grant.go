package aepwsserver

import (
	"errors"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/codec/aepws"
	"github.com/sluice-relay/sluice/internal/auth"
)

// usedRights are the rights that have a meaning on this surface.
const usedRights = auth.Observe | auth.Publish | auth.Control

// commandType is the event type that needs the control right (B67).
const commandType = "command.requested"

// checkUsable refuses a grant whose restrictions this protocol cannot enforce
// (B68). g may be nil.
func checkUsable(g *auth.Grant) error {
	if g == nil {
		return nil
	}
	switch level, limited := g.Capture.Level(); {
	case g.May&usedRights == 0:
		return errors.New("the token needs the observe, publish or control right")
	case g.Filter != nil:
		return errors.New("the token's filter cannot be applied to aep-0.1 events: use a token without a filter")
	case limited && level < aep.LevelFull && g.Can(auth.Observe):
		return errors.New("the token's capture level cannot be applied to aep-0.1 events: use a token with full capture")
	}
	return nil
}

// scopeOf returns the fleets of a grant (B65). Without tokens that is only the
// default fleet, because the log may hold other fleets' events from earlier runs.
func (s *Surface) scopeOf(g *auth.Grant) scope {
	switch {
	case g.AllFleets:
		return scope{all: s.tokens.Enabled() && !s.parts.DefaultFleetOnly, noLetters: !g.IsPlain()}
	case g.Fleet == auth.DefaultFleet:
		return scope{}
	}
	return scope{fleet: g.Fleet}
}

// ownerOf returns the namespace of a grant's session ids (B44). All plain tokens
// share one. Neither fleets nor rights contain a space.
func ownerOf(g *auth.Grant) string {
	if g.IsPlain() {
		return ""
	}
	return g.ListedFleet() + " " + (g.May & usedRights).String() + " " + g.Name
}

// adopt moves the connection to a grant, or rejects the current message and
// keeps the old one (B69, B70).
func (k *socket) adopt(g *auth.Grant) bool {
	old := k.grant
	if k.machine.state == stateReady && (k.s.scopeOf(g) != k.scope() || g.May&usedRights != old.May&usedRights) {
		k.reject(aepws.Error{Code: aepws.Unauthorized, Message: "the new token must have the same fleet and rights as the session's"})
		return false
	}
	var err error
	if old == nil {
		err = k.s.connect(g)
	} else {
		err = old.Renew(g)
	}
	if err != nil {
		k.reject(aepws.Error{Code: aepws.InternalError, Message: err.Error()})
		return false
	}
	k.grant = g
	if k.publisher != nil {
		k.publisher.grant.Store(g)
	}
	return true
}

// connect registers a connection that s.open already counts. The surface's own limit has a
// reserve, as the relay's has (R3502).
func (s *Surface) connect(g *auth.Grant) error {
	capacity := auth.Capacity{Open: int(s.open.Load()), Limit: s.cfg.MaxConnections, Setting: "AEPWS_MAX_CONNECTIONS"}
	if err := g.CheckReserve(capacity); err != nil {
		return err
	}
	return g.Connect()
}

func missingRight(r auth.Right) aepws.Error {
	return aepws.Error{Code: aepws.Unauthorized, Message: "the token does not have the " + r.String() + " right"}
}

// mayPublish applies the grant's rights and the rate limits to the current
// message, and rejects it if they refuse it (B67, B70).
func (k *socket) mayPublish(e *aepws.Envelope) bool {
	right := auth.Publish
	ordinary := 1
	if string(e.Type) == commandType {
		right = auth.Control
		ordinary = 0
	}
	if !k.grant.Can(right) {
		k.reject(missingRight(right))
		return false
	}
	if k.s.events == nil && !k.s.tokens.HasRate(k.grant) {
		return true
	}
	now := k.conn.Now()
	p := auth.Publication{Address: k.s.events.Charge(k.conn.ClientAddr(), now), Events: 1, Ordinary: ordinary}
	p.Socket = k
	p.Urgent = string(e.Type) == "command.accepted" || string(e.Type) == "command.rejected" // R3955
	over := k.s.tokens.Admit(k.grant, &p, now)
	if over.RetryAfter == 0 {
		return true
	}
	if over.ByAddress {
		over.Reason = k.s.events.Reason()
	}
	k.reject(aepws.Error{Code: aepws.InternalError, Message: over.Reason, Reason: aepws.ReasonRateLimited})
	return false
}

// account counts a completed publication for the grant, and logs a command.
func (k *socket) account(p *publication) {
	switch g, e := k.grant, &p.event; {
	case p.err != nil:
		g.Count(auth.Refused, 1)
	case e.Type == commandType:
		g.Count(auth.Commands, 1)
		k.s.parts.Log.Info("aepws command", "grant", g.Name, "fleet", g.Fleet, "session", k.machine.name(),
			"source", e.Source, "id", e.ID, "sequence", p.result.Seq)
	default:
		g.CountPublished(1, len(e.Text))
	}
}
