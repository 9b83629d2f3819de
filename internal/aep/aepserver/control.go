package aepserver

import (
	"cmp"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/internal/aep/entry"
	"github.com/sluice-relay/sluice/internal/aep/hub"
	"github.com/sluice-relay/sluice/internal/aep/store"
	"github.com/sluice-relay/sluice/internal/auth"
	"github.com/sluice-relay/sluice/internal/lib/termsafe"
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

	local *hub.Claimant // if it is on this node
	node  string        // otherwise
}

// dispatch is a command on its way through the node that received it: find the
// claimant, store the audit copy, forward, log. It is owned by the sender's loop.
// Once it has to wait for other nodes or the store, the sender's input waits for
// its outcome, which keeps commands in order.
type dispatch struct {
	command
	k      *socket
	grant  *auth.Grant
	ev     *aep.Event
	client netip.Addr
	target claimants
	why    commandRefusal // no target, or one that does not support the command
	waited bool
}

// onCommand routes a command to the one connection that claims its session
// (R390 to R394), unless it is denied. msg is the message as received: borrowed.
func (k *socket) onCommand(ev *aep.Event, msg []byte, denied hub.Denial) {
	d := &dispatch{k: k, grant: k.grant, ev: ev, client: k.peer.ClientAddr(), command: command{Session: ev.Session(), Type: ev.Type()}}
	if denied.Failed != 0 {
		if denied.Failed == hub.CheckGrantRate {
			k.s.hub.CountDenial(denied)
		}
		d.reject(commandRefusal{codeOf(denied), denied.Reason})
		return
	}
	d.Frame = entry.TextFrame(msg)
	switch {
	case k.s.routing.cluster == nil:
		d.audit(k.s.findClaimants(d.grant, d.command))
	case k.askNodes(d.findInCluster):
		d.wait()
	default:
		d.reject(commandRefusal{aep.CodeLimitExceeded, tooManyAsking})
	}
}

// findClaimants returns the claimants on this node that g may command. Any
// goroutine.
func (s *Surface) findClaimants(g *auth.Grant, c command) (found claimants) {
	for _, f := range s.hub.FleetsOf(g) {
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

// findInCluster looks for claimants on all nodes. It runs off the loop.
func (d *dispatch) findInCluster() (then func()) {
	s := d.k.s
	request := requestFor(opFind, d.grant)
	request.Command = command{Session: d.Session, Type: d.Type}
	answers, err := s.routing.askAll(request)
	found := s.findClaimants(d.grant, d.command)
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
		return func() { d.reject(commandRefusal{codeUnavailable, err.Error()}) }
	}
	if most := s.routing.cluster.MaxRequestBytes(); found.node != "" && len(d.forwardRequest(found)) > most {
		reason := fmt.Sprintf("the command for another node is larger than %d bytes (max_payload of the NATS server)", most)
		return func() { d.reject(commandRefusal{aep.CodeLimitExceeded, reason}) }
	}
	return func() { d.audit(found) }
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
	return slices.ContainsFunc(s.hub.FleetsOf(g), func(f *hub.Fleet) bool {
		return f.Name != claimed && f.FirstEvent(session) != nil
	})
}

// audit submits the audit copy (R398) of a command that has a target, even one that
// does not support it. The copy comes first, so that subscribers see a command
// before its answer.
func (d *dispatch) audit(found claimants) {
	s := d.k.s
	if found.Count > 1 {
		d.probe(found)
	}
	d.target, d.why = found, s.checkClaimants(d.grant, d.Session, found)
	if d.why.Code != "" && d.why.Code != aep.CodeUnsupported {
		d.reject(d.why)
		return
	}
	if s.store.SubmitOne(store.Submission{Worker: d.k.w.Worker, Fleet: s.hub.StoredFleet(found.Fleet), From: d, Ahead: true}, d.ev) != store.Finished {
		d.wait()
	}
}

// probe pings the claimants of an ambiguous session on all nodes.
func (d *dispatch) probe(found claimants) {
	s, session := d.k.s, strings.Clone(d.Session) // the queue must not keep the event alive
	for _, f := range s.hub.FleetsOf(d.grant) {
		f.Claims.Probe(session, d.k.claimant())
		s.routing.announce(f.Name, session)
	}
	if s.hub.Find(found.Fleet) == nil { // it has only claims, on other nodes
		s.routing.announce(found.Fleet, session)
	}
}

// OnStored implements submitter. It forwards the command, even if the sender has
// disconnected meanwhile. After a wait, it checks the sender's token and the claim
// again (R403).
func (d *dispatch) OnStored(_ *aep.Event, err error) {
	k := d.k
	if err != nil {
		d.reject(commandRefusal{codeUnavailable, "cannot store the command's audit copy: " + err.Error()})
		return
	}
	if d.waited {
		d.recheck()
	}
	switch target := d.target.local; {
	case d.why.Code != "":
		d.conclude(d.why)
	case d.target.node != "":
		if !k.askNodes(d.forwardToNode) {
			d.conclude(commandRefusal{aep.CodeLimitExceeded, tooManyAsking})
		}
	case target.Conn.(*socket).w == k.w:
		d.conclude(outcomeOf(target.Conn.(*socket).peer.Command(d.Frame)))
	default:
		target.Conn.PostCommand(d.Frame, func(sent bool) { k.w.OnLoop(func() { d.conclude(outcomeOf(sent)) }) })
	}
}

// recheck refuses a command whose token has ended, or whose target on this node has
// changed. Another node checks its own claims.
func (d *dispatch) recheck() {
	s := d.k.s
	if err := s.cfg.Auth.Ended(d.grant, d.k.w.Loop().Now()); err != nil {
		d.why = commandRefusal{aep.CodeUnauthorized, err.Error()}
	} else if d.why.Code == "" && d.target.node == "" {
		d.target.local, d.why = s.confirmClaimant(d.grant, d.command, d.target.Fleet)
	}
}

func (d *dispatch) forwardRequest(target claimants) []byte {
	request := requestFor(opDeliver, d.grant)
	request.Command, request.Target = d.command, target
	return encodeGob(request)
}

// forwardToNode sends the command to the claimant's node. It never retries: only
// the answer may have been lost. It runs off the loop.
func (d *dispatch) forwardToNode() (then func()) {
	var a nodeAnswer
	data, err := d.k.s.routing.cluster.Ask(d.target.node, d.forwardRequest(d.target))
	if err == nil {
		a, err = decodeAnswer(d.target.node, data)
	}
	if err != nil {
		a.Refusal = commandRefusal{codeUnconfirmed, "the command may or may not have reached its target: " + err.Error()}
	}
	return func() { d.conclude(a.Refusal) }
}

// deliverForwarded sends a command from another node to its target. A node that
// was suspended or cut off must not deliver what its sender has long given up. Any
// goroutine, also for done.
func (s *Surface) deliverForwarded(g *auth.Grant, c command, target claimants, done func(commandRefusal)) {
	switch err := s.routing.cluster.Check(); {
	case err != nil:
		done(commandRefusal{codeUnavailable, err.Error()})
	case time.Since(s.cfg.Started)-target.Uptime > maxForwardDelay:
		done(commandRefusal{codeUnavailable, fmt.Sprintf("the command took longer than %v to reach its node (fixed limit)", maxForwardDelay)})
	default:
		if k, why := s.confirmClaimant(g, c, target.Fleet); why.Code != "" {
			done(why)
		} else {
			k.Conn.PostCommand(c.Frame, func(sent bool) { done(outcomeOf(sent)) })
		}
	}
}

// confirmClaimant checks again that the session has one claimant here, in the fleet
// that has the audit copy. Any goroutine.
func (s *Surface) confirmClaimant(g *auth.Grant, c command, fleet string) (*hub.Claimant, commandRefusal) {
	found := s.findClaimants(g, c)
	why := s.checkClaimants(g, c.Session, found)
	if why.Code == "" && found.Fleet != fleet {
		why = targetGone
	}
	return found.local, why
}

// outcomeOf returns the outcome of writing a command to its target.
func outcomeOf(sent bool) commandRefusal {
	if !sent {
		return targetGone
	}
	return commandRefusal{}
}

// PostCommand is part of a claimant (R397). Any goroutine, also for done.
func (k *socket) PostCommand(frame []byte, done func(sent bool)) {
	if k.w.Loop().Post(func() { done(k.peer.Command(frame)) }) != nil {
		done(false)
	}
}

func (d *dispatch) wait() {
	d.waited = true
	d.k.wait(forAnswer, nil)
}

// finish reports a refusal to the sender and nobody else (R396), and resumes its
// input.
func (d *dispatch) finish(why commandRefusal) {
	if why.Code != "" && !d.k.peer.Gone() {
		d.k.refuse(&aep.ErrorFrame{Code: why.Code, Cause: d.ev.ID(), HasCause: true, Detail: why.Detail})
	}
	if d.waited {
		d.k.wake(forAnswer)
	}
}

// reject ends a command that has no audit copy. Only such commands can be left out
// of the trail.
func (d *dispatch) reject(why commandRefusal) {
	d.grant.Count(auth.Refused, 1)
	if skipped, ok := d.k.s.refusalLines.ofGrant(d.grant).Allow(d.k.w.Loop().Now()); ok {
		d.log(d.k.fleet.Name, why, skipped)
	}
	d.finish(why)
}

// conclude ends a command that has an audit copy.
func (d *dispatch) conclude(why commandRefusal) {
	d.grant.Count(auth.Commands, 1)
	d.log(d.target.Fleet, why, 0)
	d.finish(why)
}

// log writes the command's line of the trail (R652).
func (d *dispatch) log(fleet string, why commandRefusal, skipped int64) {
	d.k.s.cfg.Log.Info("command", "grant", d.grant.Name, "fleet", fleet,
		"type", termsafe.ForLog(d.Type), "id", termsafe.ForLog(d.ev.ID()), "session", termsafe.ForLog(d.Session),
		"outcome", cmp.Or(why.Code, "routed"), "client", d.client.String(), "lines_left_out", skipped)
}
