package aepserver

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/sluice-relay/sluice/codec/aep"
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

// claimants counts the claims that a command could use, and describes one of them.
type claimants struct {
	Count       int // not exact above 1
	Fleet       string
	Unsupported bool
	Uptime      time.Duration // of the claimant's node when it answered

	socket *socket // if it is on this node
	node   string  // otherwise
}

// dispatch is a command on its way through the node that received it: find the
// claimant, store the audit copy, forward. It is owned by the sender's loop. While
// it waits, the sender's input is held, which keeps its commands in order.
type dispatch struct {
	command
	k       *socket
	grant   *auth.Grant
	ev      *aep.Event
	client  netip.Addr
	holding bool
}

// onCommand routes a command to the one connection that claims its session
// (R390 to R394). msg is the message as received: borrowed.
func (k *socket) onCommand(ev *aep.Event, msg []byte) {
	d := &dispatch{k: k, grant: k.grant, ev: ev, client: k.peer.ClientAddr(), command: command{Session: ev.Session(), Type: ev.Type()}}
	if why := k.admitCommand(ev); why.Code != "" {
		d.reject(why)
		return
	}
	d.Frame = text(msg)
	switch {
	case k.s.routing.cluster == nil:
		d.route(k.s.findClaimants(d.grant, d.command))
	case k.askNodes(d.findInCluster):
		d.hold()
	default:
		d.reject(commandRefusal{aep.CodeLimitExceeded, tooManyAsking})
	}
}

// admitCommand checks the sender's rights and rate (R646).
func (k *socket) admitCommand(ev *aep.Event) commandRefusal {
	switch g := k.grant; {
	case !k.s.cfg.Auth.Enabled():
		return commandRefusal{aep.CodeUnauthorized, "a relay without a token routes no commands"}
	case !g.Can(auth.Control):
		return commandRefusal{aep.CodeUnauthorized, missingRight(auth.Control)}
	case g.Filter != nil && !g.Filter.MatchType(ev):
		return commandRefusal{aep.CodeUnauthorized, "the command's type does not match the token's filter"}
	}
	if _, ok := k.grant.AllowEvents(1, k.peer.Now()); !ok {
		k.s.overRate.Add(1)
		return commandRefusal{aep.CodeLimitExceeded, k.grant.RateReason()}
	}
	return commandRefusal{}
}

// findClaimants returns the claimants on this node that g may command. Any
// goroutine.
func (s *Surface) findClaimants(g *auth.Grant, c command) (found claimants) {
	for _, f := range s.fleetsOf(g) {
		first := f.firstEvent(c.Session)
		f.claims.eachOf(c.Session, func(k *socket) bool {
			if k.reachableBy(g.Filter, c.Session, first) {
				h := k.greeting.Load()
				found = claimants{
					Count: found.Count + 1, Fleet: f.name, socket: k,
					Unsupported: h.AcceptsDeclared && !slices.Contains(h.Accepts, c.Type),
				}
			}
			return found.Count < 2
		})
	}
	return found
}

// findInCluster looks for claimants on all nodes. It runs off the loop.
func (d *dispatch) findInCluster() (then func()) {
	s := d.k.s
	request := requestFor(opFind, d.grant)
	request.Command = command{Session: d.Session, Type: d.Type}
	answers, err := s.routing.askAll(request)
	if err != nil {
		return func() { d.reject(commandRefusal{codeUnavailable, err.Error()}) }
	}
	found := s.findClaimants(d.grant, d.command)
	for _, a := range answers {
		if a.Found.Count > 0 {
			a.Found.Count += found.Count
			found = a.Found
			found.node = a.node
		}
	}
	if most := s.routing.cluster.MaxRequestBytes(); found.node != "" && len(d.forwardRequest(found)) > most {
		reason := fmt.Sprintf("the command for another node is larger than %d bytes (max_payload of the NATS server)", most)
		return func() { d.reject(commandRefusal{aep.CodeLimitExceeded, reason}) }
	}
	return func() { d.route(found) }
}

// checkClaimants returns why the claimants of a session give a command no target.
// Any goroutine.
func (s *Surface) checkClaimants(g *auth.Grant, session string, found claimants) commandRefusal {
	switch {
	case found.Count == 0:
		return commandRefusal{aep.CodeNoRoute, "no connection claims this session"}
	case found.Count > 1:
		return commandRefusal{aep.CodeAmbiguous, "more than one connection claims this session"}
	case s.heldElsewhere(g, found.Fleet, session):
		return commandRefusal{aep.CodeAmbiguous, "more than one fleet holds this session; use a token of the fleet that you mean"}
	case found.Unsupported:
		return commandRefusal{aep.CodeUnsupported, "the target does not accept this command"}
	}
	return commandRefusal{}
}

// heldElsewhere reports whether g sees events of the session in another fleet
// too (R647). Otherwise, while an agent is offline, any fleet could receive its
// commands by claiming its session's name.
func (s *Surface) heldElsewhere(g *auth.Grant, claimed, session string) bool {
	return slices.ContainsFunc(s.fleetsOf(g), func(f *fleet) bool {
		return f.name != claimed && f.firstEvent(session) != nil
	})
}

// route acts on the claimants that were found. The audit copy (R398) comes first,
// so that subscribers see a command before its answer. An unsupported command has
// one too.
func (d *dispatch) route(found claimants) {
	k := d.k
	if found.Count > 1 {
		d.probe(found)
	}
	why := k.s.checkClaimants(d.grant, d.Session, found)
	switch {
	case why.Code != "" && why.Code != aep.CodeUnsupported:
		d.reject(why)
	case k.s.journal != nil:
		d.hold()
		k.s.record(k.w, found.Fleet, d.ev, func(err error) { d.onRecorded(found, why, err) })
	default:
		d.account(found, why)
		d.finish(why)
		k.take(found.socket.fleet, d.ev)
		if why.Code == "" {
			d.forward(found.socket)
		}
	}
}

// probe pings the claimants of an ambiguous session on all nodes.
func (d *dispatch) probe(found claimants) {
	s, session := d.k.s, strings.Clone(d.Session) // the queue must not keep the event alive
	for _, f := range s.fleetsOf(d.grant) {
		f.probeClaimants(session, d.k)
		s.routing.announce(f.name, session)
	}
	if s.fleets.find(found.Fleet) == nil { // it has only claims, on other nodes
		s.routing.announce(found.Fleet, session)
	}
}

// forward sends the command to its target, which may be on another loop (R397).
func (d *dispatch) forward(target *socket) {
	if target.w != d.k.w {
		target.postCommand(d.Frame, func(why commandRefusal) {
			if why.Code != "" {
				d.k.w.Loop().Later(func() { d.finish(why) })
			}
		})
	} else if !target.peer.Command(d.Frame) {
		d.finish(targetGone)
	}
}

// onRecorded forwards a command whose audit copy is durable, even if the sender has
// disconnected meanwhile, but not if its token has ended.
func (d *dispatch) onRecorded(found claimants, why commandRefusal, err error) {
	k := d.k
	if err != nil {
		d.reject(commandRefusal{codeUnavailable, "cannot store the command's audit copy: " + err.Error()})
		return
	}
	if err := k.s.cfg.Auth.Ended(d.grant, k.w.Loop().Now()); err != nil {
		why = commandRefusal{aep.CodeUnauthorized, err.Error()}
	}
	done := func(why commandRefusal) {
		d.account(found, why)
		d.finish(why)
	}
	remote := func() func() {
		why := d.forwardToNode(found)
		return func() { done(why) }
	}
	switch {
	case why.Code != "":
		done(why)
	case found.node == "":
		k.s.deliverCommand(d.grant, d.command, found.Fleet, func(why commandRefusal) {
			k.w.Loop().PostOrLater(func() { done(why) })
		})
	case !k.askNodes(remote):
		done(commandRefusal{aep.CodeLimitExceeded, tooManyAsking})
	}
}

func (d *dispatch) forwardRequest(target claimants) []byte {
	request := requestFor(opDeliver, d.grant)
	request.Command, request.Target = d.command, target
	return encodeGob(request)
}

// forwardToNode sends the command to the claimant's node. It never retries: only
// the answer may have been lost. It runs off the loop.
func (d *dispatch) forwardToNode(target claimants) commandRefusal {
	var a nodeAnswer
	data, err := d.k.s.routing.cluster.Ask(target.node, d.forwardRequest(target))
	if err == nil {
		a, err = decodeAnswer(target.node, data)
	}
	if err != nil {
		return commandRefusal{codeUnconfirmed, "the command may or may not have reached its target: " + err.Error()}
	}
	return a.Refusal
}

// deliverForwarded is deliverCommand for a command from another node. A node that
// was suspended or cut off must not deliver what its sender has long given up.
func (s *Surface) deliverForwarded(g *auth.Grant, c command, target claimants, done func(commandRefusal)) {
	switch err := s.routing.cluster.Check(); {
	case err != nil:
		done(commandRefusal{codeUnavailable, err.Error()})
	case time.Since(s.cfg.Started)-target.Uptime > maxForwardDelay:
		done(commandRefusal{codeUnavailable, fmt.Sprintf("the command took longer than %v to reach its node (fixed limit)", maxForwardDelay)})
	default:
		s.deliverCommand(g, c, target.Fleet, done)
	}
}

// deliverCommand checks again that the session has one claimant here, in the fleet
// that has the audit copy, and sends it the command. Any goroutine, also for done.
func (s *Surface) deliverCommand(g *auth.Grant, c command, fleet string, done func(commandRefusal)) {
	found := s.findClaimants(g, c)
	switch why := s.checkClaimants(g, c.Session, found); {
	case why.Code != "":
		done(why)
	case found.Fleet != fleet:
		done(targetGone)
	default:
		found.socket.postCommand(c.Frame, done)
	}
}

// postCommand sends k a command. Any goroutine, also for done.
func (k *socket) postCommand(frame []byte, done func(commandRefusal)) {
	err := k.w.Loop().Post(func() {
		if k.peer.Command(frame) {
			done(commandRefusal{})
		} else {
			done(targetGone)
		}
	})
	if err != nil {
		done(targetGone)
	}
}

func (d *dispatch) hold() {
	if !d.holding {
		d.holding = true
		d.k.peer.Hold()
	}
}

// finish reports a refusal to the sender and nobody else (R396), and resumes its
// input.
func (d *dispatch) finish(why commandRefusal) {
	if why.Code != "" && !d.k.peer.Gone() {
		d.k.refuse(&aep.ErrorFrame{Code: why.Code, Cause: d.ev.ID(), HasCause: true, Detail: why.Detail})
	}
	if d.holding {
		d.k.peer.Release()
	}
}

// reject ends a command that has no audit copy. Only such commands can be left out
// of the trail.
func (d *dispatch) reject(why commandRefusal) {
	d.grant.Count(auth.Refused, 1)
	if skipped, ok := d.k.s.refusalLines.ofGrant(d.grant).Allow(d.k.w.Loop().Now()); ok {
		d.log(d.k.fleet.name, why, skipped)
	}
	d.finish(why)
}

// account counts and logs a command that has an audit copy.
func (d *dispatch) account(target claimants, why commandRefusal) {
	d.grant.Count(auth.Commands, 1)
	d.log(target.Fleet, why, 0)
}

// log writes the command's line of the trail (R652).
func (d *dispatch) log(fleet string, why commandRefusal, skipped int64) {
	d.k.s.cfg.Log.Info("command", "grant", d.grant.Name, "fleet", fleet,
		"type", clipForLog(d.Type), "id", clipForLog(d.ev.ID()), "session", clipForLog(d.Session),
		"outcome", cmp.Or(why.Code, "routed"), "client", d.client.String(), "lines_left_out", skipped)
}
