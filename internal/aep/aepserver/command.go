package aepserver

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/internal/aep/hub"
	"github.com/sluice-relay/sluice/internal/auth"
)

// Error codes of a relay with history or in a cluster (R403, R404).
const (
	codeUnavailable = "unavailable" // nothing was forwarded
	codeUnconfirmed = "unconfirmed" // the target may have the command
)

// maxForwardDelay is how long after naming its claimant a node accepts the command.
// It covers the wait for the other nodes and for the audit copy.
const maxForwardDelay = 20 * time.Second

// command is what routing needs of a command.
type command struct {
	Session, Type string
	Frame         []byte // for the target; nil while it is being looked for
}

// commandRefusal is why a command is not delivered. The zero value is no refusal.
type commandRefusal struct{ Code, Detail string }

var targetGone = commandRefusal{aep.CodeNoRoute, "the target is gone"}

// claimants counts the claims that a command could use, and describes one of them. Its
// exported fields travel between nodes.
type claimants struct {
	Count       int // not exact above 1
	Fleet       string
	Unsupported bool
	Uptime      time.Duration // of the claimant's node when it answered

	local *hub.Claimant // if it is on this node
	node  string        // otherwise
}

// isRemote reports whether the claimant is on another node.
func (c claimants) isRemote() bool { return c.node != "" }

// claimant returns the claimant if it is on this node.
func (c claimants) claimant() *hub.Claimant { return c.local }

// findClaimants returns the claimants on this node that g may command. Any
// goroutine.
func (r *router) findClaimants(g *auth.Grant, c command) (found claimants) {
	for _, f := range r.hub.FleetsOf(g) {
		first := f.FirstEvent(c.Session)
		f.Claims.EachOf(c.Session, func(k *hub.Claimant) bool {
			if k.ReachableBy(g.Filter, c.Session, first) {
				h := k.Hello
				found = claimants{
					Count: found.Count + 1, Fleet: f.Name, local: k,
					Unsupported: h.AcceptsDeclared && !slices.Contains(h.Accepts, c.Type),
				}
			}
			return found.Count < 2
		})
	}
	return found
}

// checkClaimants returns why the claimants of a session give a command no target.
// Any goroutine.
func (r *router) checkClaimants(g *auth.Grant, session string, found claimants) commandRefusal {
	switch {
	case found.Count == 0:
		return commandRefusal{aep.CodeNoRoute, "no connection claims this session"}
	case found.Count > 1:
		return commandRefusal{aep.CodeAmbiguous, "more than one connection claims this session"}
	case r.heldElsewhere(g, found.Fleet, session):
		return commandRefusal{aep.CodeAmbiguous, "more than one fleet holds this session; use a token of the fleet that you mean"}
	case found.Unsupported:
		return commandRefusal{aep.CodeUnsupported, "the target does not accept this command"}
	}
	return commandRefusal{}
}

// heldElsewhere reports whether g sees events of the session in another fleet
// too (R647). Otherwise, while an agent is offline, any fleet could receive its
// commands by claiming its session's name.
func (r *router) heldElsewhere(g *auth.Grant, claimed, session string) bool {
	return slices.ContainsFunc(r.hub.FleetsOf(g), func(f *hub.Fleet) bool {
		return f.Name != claimed && f.FirstEvent(session) != nil
	})
}

// deliverForwarded sends a command from another node to its target. A node that
// was suspended or cut off must not deliver what its sender has long given up. Any
// goroutine, also for done.
func (r *router) deliverForwarded(g *auth.Grant, c command, target claimants, done func(commandRefusal)) {
	switch err := r.cluster.Check(); {
	case err != nil:
		done(commandRefusal{codeUnavailable, err.Error()})
	case time.Since(r.hub.Started)-target.Uptime > maxForwardDelay:
		done(commandRefusal{codeUnavailable, fmt.Sprintf("the command took longer than %v to reach its node (fixed limit)", maxForwardDelay)})
	default:
		if found, why := r.confirmClaimant(g, c, target.Fleet); why.Code != "" {
			done(why)
		} else {
			found.local.Conn.PostCommand(c.Frame, func(sent bool) { done(outcomeOf(sent)) })
		}
	}
}

// confirmClaimant checks again that the session has one claimant here, in the fleet
// that has the audit copy. Any goroutine.
func (r *router) confirmClaimant(g *auth.Grant, c command, fleet string) (claimants, commandRefusal) {
	found := r.findClaimants(g, c)
	why := r.checkClaimants(g, c.Session, found)
	if why.Code == "" && found.Fleet != fleet {
		why = targetGone
	}
	return found, why
}

// outcomeOf returns the outcome of writing a command to its target.
func outcomeOf(sent bool) commandRefusal {
	if !sent {
		return targetGone
	}
	return commandRefusal{}
}

// findInCluster looks for claimants on all nodes. It blocks.
func (r *router) findInCluster(g *auth.Grant, c command) (claimants, commandRefusal) {
	request := requestFor(opFind, g)
	request.Command = command{Session: c.Session, Type: c.Type}
	answers, err := r.askAll(request)
	found := r.findClaimants(g, c)
	for _, a := range answers {
		if a.Found.Count > 0 {
			a.Found.Count += found.Count
			found = a.Found
			found.node = a.node
		}
	}
	// A node that is gone can deliver nothing, but the claimant may be about to
	// reconnect from there (R867).
	if _, gone := errors.AsType[nodeGone](err); err != nil && (!gone || found.Count == 0) {
		return found, commandRefusal{codeUnavailable, err.Error()}
	}
	if most := r.cluster.MaxRequestBytes(); found.isRemote() && len(forwardRequest(g, c, found)) > most {
		reason := fmt.Sprintf("the command for another node is larger than %d bytes (max_payload of the NATS server)", most)
		return found, commandRefusal{aep.CodeLimitExceeded, reason}
	}
	return found, commandRefusal{}
}

// probeAll pings the claimants of an ambiguous session on all nodes, except one that is
// known to be alive.
func (r *router) probeAll(g *auth.Grant, session string, found claimants, alive *hub.Claimant) {
	session = strings.Clone(session) // the queue must not keep the event alive
	for _, f := range r.hub.FleetsOf(g) {
		f.Claims.Probe(session, alive)
		r.announce(f.Name, session)
	}
	if r.hub.Find(found.Fleet) == nil { // it has only claims, on other nodes
		r.announce(found.Fleet, session)
	}
}

func forwardRequest(g *auth.Grant, c command, target claimants) []byte {
	request := requestFor(opDeliver, g)
	request.Command, request.Target = c, target
	return encodeGob(request)
}

// forward sends a command to its target's node. It never retries: only the answer may
// have been lost. It blocks.
func (r *router) forward(g *auth.Grant, c command, target claimants) commandRefusal {
	var a nodeAnswer
	data, err := r.cluster.Ask(target.node, forwardRequest(g, c, target))
	if err == nil {
		a, err = decodeAnswer(target.node, data)
	}
	if err != nil {
		return commandRefusal{codeUnconfirmed, "the command may or may not have reached its target: " + err.Error()}
	}
	return a.Refusal
}
