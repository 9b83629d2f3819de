package aepserver

import (
	"bytes"
	"cmp"
	"net/netip"
	"slices"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/internal/aep/control"
	"github.com/sluice-relay/sluice/internal/aep/entry"
	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/hub"
	"github.com/sluice-relay/sluice/internal/aep/store"
	"github.com/sluice-relay/sluice/internal/auth"
	"github.com/sluice-relay/sluice/internal/lib/termsafe"
)

// dispatch is the state of one command on the node that received it. The steps are: find the
// socket that claims the session, store an audit copy, forward the command, and log it. It is
// owned by the sender's loop. If a step has to wait for other nodes or for the store, the
// sender's further input waits until the command is finished, which keeps commands in order.
type dispatch struct {
	control.Command
	k      *socket
	grant  *auth.Grant
	ev     *aep.Event
	whole  *aep.Event // for a kept question, the command with what its audit copy lacks; otherwise nil
	client netip.Addr
	fleets []*hub.Fleet // that the sender could reach when the command came
	target control.Claimants
	why    control.Refusal // no target, or one that does not support the command
	waited bool
}

// onCommand routes a command to the one connection that claims its session (R390 to R394),
// unless denied holds a refusal from the admission checks. msg is the message as received, and
// is valid only during the call.
func (k *socket) onCommand(ev *aep.Event, msg []byte, denied hub.Denial) {
	d := &dispatch{k: k, grant: k.grant, ev: ev, client: k.peer.ClientAddr(), Command: control.Command{Session: ev.Session(), Type: ev.Type(), ID: ev.ID()}}
	if denied.Failed != 0 {
		if denied.Failed == hub.CheckGrantRate {
			k.s.hub.CountDenial(denied)
		}
		d.reject(control.Refusal{Code: codeOf(denied), Detail: denied.Reason})
		return
	}
	d.Frame = entry.TextFrame(msg)
	d.fleets = k.s.hub.FleetsOf(d.grant)
	switch {
	case aep.IsKeptSession(d.Session):
		d.findKept()
	case !k.s.router.InCluster():
		d.audit(k.s.router.FindClaimants(d.grant, d.Command))
	case k.askNodes(d.findInCluster):
		d.wait()
	default:
		d.reject(control.Refusal{Code: aep.CodeLimitExceeded, Detail: control.TooManyAsking})
	}
}

// findInCluster runs off the loop.
func (d *dispatch) findInCluster() (then func()) {
	found, why := d.k.s.router.FindInCluster(d.grant, d.Command)
	if why.Code != "" {
		return func() { d.reject(why) }
	}
	return func() { d.audit(found) }
}

// audit stores the audit copy (the command as an event for subscribers, R398) of a command that
// has a target (the connection that claims its session), even if the target does not support
// the command. The copy is stored before the command is forwarded, so that subscribers see a
// command before its answer.
func (d *dispatch) audit(found control.Claimants) {
	s := d.k.s
	if found.Count > 1 {
		s.router.ProbeAll(d.grant, d.Session, found, d.k.claimant())
	}
	d.target, d.why = found, s.router.CheckClaimants(d.grant, d.Session, found)
	if d.why.Code != "" && d.why.Code != aep.CodeUnsupported {
		d.reject(d.why)
		return
	}
	if d.hasOutlivedFleet() {
		d.reject(targetErased)
		return
	}
	f := s.hub.StoredFleet(found.Fleet)
	d.ev = d.k.w.scanner.AuditCopy(d.ev)
	d.ev = f.Stamp(&d.k.w.scanner, d.grant, d.ev)
	if s.store.SubmitOne(store.Submission{Worker: d.k.w.Worker, Fleet: f, From: d, Sender: d.k, Ahead: true}, d.ev) != store.Finished {
		d.wait()
	}
}

var targetErased = control.Refusal{Code: aep.CodeNoRoute, Detail: "the target's fleet was erased"}

// hasOutlivedFleet reports whether the target's fleet was erased while the command waited. The
// target has only the fleet's name, which may be the next owner's by now (R4423).
func (d *dispatch) hasOutlivedFleet() bool {
	isErasedTarget := func(f *hub.Fleet) bool { return f.Name == d.target.Fleet && f.Erased() }
	return d.k.fleet.Erased() || slices.ContainsFunc(d.fleets, isErasedTarget)
}

// OnStored implements store.Submitter. It forwards the command, even if the sender has
// disconnected meanwhile. After a wait, it checks the sender's token and the claim
// again (R403).
func (d *dispatch) OnStored(_ *aep.Event, err error) {
	k := d.k
	if err != nil {
		d.reject(control.Refusal{
			Code: aep.CodeUnavailable, Detail: "cannot store the command's audit copy: " + err.Error(),
			Permanent: history.IsTooLargeAlone(err),
		})
		return
	}
	if d.waited {
		d.recheck()
	}
	switch target := d.target.Claimant(); {
	case d.why.Code != "":
		d.conclude(d.why)
	case d.whole != nil:
		d.applyToKept()
	case d.target.IsRemote():
		if !k.askNodes(d.forwardToNode) {
			d.conclude(control.Refusal{Code: aep.CodeLimitExceeded, Detail: control.TooManyAsking})
		}
	case target.Conn.(*socket).w == k.w:
		d.conclude(control.OutcomeOf(target.Conn.(*socket).peer.Command(d.FramesFor(target, d.grant))))
	default:
		target.Conn.PostCommand(d.FramesFor(target, d.grant), func(sent bool) { k.w.OnLoop(func() { d.conclude(control.OutcomeOf(sent)) }) })
	}
}

// recheck runs after the command has waited for other nodes or for the store. It refuses the
// command if the sender's token has expired or been revoked, if the fleet was erased, or if the
// session no longer has a valid claimant (the connection that receives its commands) on this
// node. If the claimant is on another node, that node checks its own claims.
func (d *dispatch) recheck() {
	s := d.k.s
	if err := s.cfg.Auth.Ended(d.grant, d.k.w.Loop().Now()); err != nil {
		d.why = control.Refusal{Code: aep.CodeUnauthorized, Detail: err.Error()}
	} else if d.hasOutlivedFleet() {
		d.why = targetErased
	} else if d.why.Code == "" && !d.target.IsRemote() && d.whole == nil {
		var found control.Claimants
		found, d.why = s.router.ConfirmClaimant(d.grant, d.Command, d.target.Fleet)
		if d.why.Code == "" {
			d.target = found
		}
	}
}

// forwardToNode runs off the loop.
func (d *dispatch) forwardToNode() (then func()) {
	why := d.k.s.router.Forward(d.grant, d.Command, d.target)
	return func() { d.conclude(why) }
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
func (d *dispatch) finish(why control.Refusal) {
	if why.Code != "" && !d.k.peer.Gone() {
		d.k.refuse(&aep.ErrorFrame{Code: why.Code, Cause: d.ev.ID(), HasCause: true, Detail: why.Detail, Temporary: why.IsTemporary()})
	}
	if d.waited {
		d.k.wake(forAnswer)
	}
}

// reject ends a command that was refused before it got an audit copy (the command stored as an
// event for subscribers). These are the only commands whose log lines are rate-limited, and so
// can be missing from the audit trail.
func (d *dispatch) reject(why control.Refusal) {
	d.grant.Count(auth.Refused, 1)
	if skipped, ok := d.k.s.refusalLines.ofGrant(d.grant).Allow(d.k.w.Loop().Now()); ok {
		d.log(d.k.fleet.Name, why, skipped)
	}
	d.finish(why)
}

// conclude ends a command that has an audit copy.
func (d *dispatch) conclude(why control.Refusal) {
	d.grant.Count(auth.Commands, 1)
	d.log(d.target.Fleet, why, 0)
	d.finish(why)
}

// log writes the command's line of the audit trail (R652).
func (d *dispatch) log(fleet string, why control.Refusal, skipped int64) {
	subject, _ := d.ev.Subject() // of an answer, the ID of its question
	d.k.s.cfg.Log.Info("command", "grant", d.grant.Name, "fleet", fleet,
		"type", termsafe.ForLog(d.Type), "id", termsafe.ForLog(d.ev.ID()), "session", termsafe.ForLog(d.Session),
		"outcome", cmp.Or(why.Code, "routed"), "client", d.client.String(), "subject", termsafe.ForLog(subject), "lines_left_out", skipped)
}

// askNodes runs ask, which queries the cluster's other nodes, on a new goroutine. It then runs
// the function that ask returns on the socket's loop. It returns false, and runs neither, if
// too many of the fleet's requests to other nodes are already waiting.
func (k *socket) askNodes(ask func() (then func())) bool {
	if !k.s.router.CountAsking(k.fleet, 1) {
		return false
	}
	go func() {
		then := ask()
		k.w.Loop().PostOrLater(func() {
			k.s.router.CountAsking(k.fleet, -1)
			then()
		})
	}()
	return true
}

// onRoster lists the claims, in a cluster those of all nodes (R380 to R383).
func (k *socket) onRoster() {
	raw, _ := k.w.scanner.RawMember("id")
	idRaw, g := bytes.Clone(raw), k.grant
	if k.Greeting.Load().Role == aep.RoleEmitter {
		k.refuse(&aep.ErrorFrame{Code: aep.CodeUnauthorized, IDRaw: idRaw, Detail: "a connection with the role emitter cannot request the roster"})
		return
	}
	if !k.s.router.InCluster() {
		k.peer.Reply(k.s.router.RosterFrame(g, idRaw))
		return
	}
	asked := k.askNodes(func() func() {
		frame := k.s.router.RosterFrame(g, idRaw)
		return func() {
			if !k.peer.Gone() {
				k.peer.Reply(frame)
			}
			k.wake(forAnswer)
		}
	})
	if !asked {
		k.refuse(&aep.ErrorFrame{Code: aep.CodeLimitExceeded, IDRaw: idRaw, Detail: control.TooManyAsking, Temporary: true})
		return
	}
	k.wait(forAnswer, nil)
}
