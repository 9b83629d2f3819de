package aep

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/internal/auth"
)

// onCommand routes a command to the one connection that claims its session
// (R390 to R394). msg is the message as received: borrowed.
func (k *socket) onCommand(ev *aep.Event, msg []byte) {
	target, code, detail := k.route(ev)
	k.logCommand(ev, target, code)
	if code != "" {
		k.refuseCommand(ev.ID(), code, detail)
	}
	if target == nil {
		k.grant.Count(auth.Refused, 1)
		return
	}
	k.grant.Count(auth.Commands, 1)
	// Ingest the audit copy (R398) first, so that subscribers see the command
	// before its answer: a target on another loop may answer immediately.
	k.take(target.fleet, ev)
	if code == "" {
		k.forward(target, ev.ID(), text(msg))
	}
}

// route returns a command's target, and the error if the command is refused
// (R646). An unsupported command has both.
func (k *socket) route(ev *aep.Event) (target *socket, code, detail string) {
	switch g := k.grant; {
	case !k.s.cfg.Auth.Enabled():
		return nil, aep.CodeUnauthorized, "a relay without a token routes no commands"
	case !g.Can(auth.Control):
		return nil, aep.CodeUnauthorized, missingRight(auth.Control)
	case g.Filter != nil && !g.Filter.MatchType(ev):
		return nil, aep.CodeUnauthorized, "the command's type does not match the token's filter"
	}
	if _, ok := k.grant.AllowEvents(1, k.peer.Now()); !ok {
		k.s.overRate.Add(1)
		return nil, aep.CodeLimitExceeded, k.grant.RateReason()
	}
	target, count := k.findTarget(ev.Session())
	switch {
	case count == 0:
		return nil, aep.CodeNoRoute, "no connection claims this session"
	case count > 1:
		for _, f := range k.s.fleetsOf(k.grant) {
			f.probeClaimants(ev.Session(), k)
		}
		return nil, aep.CodeAmbiguous, "more than one connection claims this session"
	case k.heldElsewhere(target.fleet, ev.Session()):
		return nil, aep.CodeAmbiguous, "more than one fleet holds this session; use a token of the fleet that you mean"
	}
	if h := target.greeting.Load(); h.AcceptsDeclared && !slices.Contains(h.Accepts, ev.Type()) {
		return target, aep.CodeUnsupported, "the target does not accept this command"
	}
	return target, "", ""
}

// findTarget returns a claimant of a session that k may command. count is above 1
// if there are several.
func (k *socket) findTarget(session string) (target *socket, count int) {
	for _, f := range k.s.fleetsOf(k.grant) {
		first := f.firstEvent(session)
		f.claims.eachOf(session, func(other *socket) bool {
			if other.reachableBy(k.grant.Filter, session, first) {
				target = other
				count++
			}
			return count < 2
		})
	}
	return target, count
}

// heldElsewhere reports whether k sees events of the session in another fleet
// too (R647). Otherwise, while an agent is offline, any fleet could receive its
// commands by claiming its session's name.
func (k *socket) heldElsewhere(claimed *fleet, session string) bool {
	return slices.ContainsFunc(k.s.fleetsOf(k.grant), func(f *fleet) bool {
		return f != claimed && f.firstEvent(session) != nil
	})
}

// logCommand writes a command's line of the trail (R652). Only lines of commands
// without a target can be left out.
func (k *socket) logCommand(ev *aep.Event, target *socket, code string) {
	var skipped int64
	if target == nil {
		var ok bool
		if skipped, ok = k.s.refusalLines.ofGrant(k.grant).Allow(k.peer.Now()); !ok {
			return
		}
	}
	k.s.cfg.Log.Info("command", "grant", k.grant.Name, "fleet", cmp.Or(target, k).fleet.name,
		"type", clipForLog(ev.Type()), "id", clipForLog(ev.ID()), "session", clipForLog(ev.Session()),
		"outcome", cmp.Or(code, "routed"), "client", k.peer.ClientAddr().String(), "lines_left_out", skipped)
}

// refuseCommand tells the sender, and nobody else (R396).
func (k *socket) refuseCommand(cause, code, detail string) {
	k.refuse(&aep.ErrorFrame{Code: code, Cause: cause, HasCause: true, Detail: detail})
}

// forward sends a command to its target, which may be on another loop (R397).
// If the target is gone or cannot accept it, the sender is told that there is
// no route.
func (k *socket) forward(target *socket, id string, frame []byte) {
	if target.w == k.w {
		if !target.peer.Command(frame) {
			k.noRoute(id)
		}
		return
	}
	err := target.w.Loop().Post(func() {
		if !target.peer.Command(frame) {
			k.w.Loop().Later(func() { k.noRoute(id) })
		}
	})
	if err != nil {
		k.noRoute(id)
	}
}

func (k *socket) noRoute(id string) {
	if !k.peer.Gone() {
		k.refuseCommand(id, aep.CodeNoRoute, "the target is gone")
	}
}

// onRoster lists the claims of this relay's own connections (R380 to R383).
func (k *socket) onRoster() {
	raw, _ := k.w.scanner.RawMember("id")
	idRaw := append([]byte(nil), raw...)
	if k.greeting.Load().Role == aep.RoleEmitter {
		k.refuse(&aep.ErrorFrame{Code: aep.CodeUnauthorized, IDRaw: idRaw, Detail: "a connection with the role emitter cannot request the roster"})
		return
	}
	var entries []aep.RosterEntry
	size := 0
	k.s.eachClaim(k.grant, func(session string, other *socket) bool {
		h := other.greeting.Load()
		if h.Role == aep.RoleConsumer {
			return true
		}
		entries = append(entries, aep.RosterEntry{
			Session: session, Agent: h.Agent, Instance: h.Instance, Control: h.Control, Emits: h.Emits,
		})
		size += len(session) + len(h.Agent) + len(h.Instance) + len(h.Control) + len(h.Emits)
		return size <= maxRosterBytes
	})
	var reply []byte
	if size <= maxRosterBytes {
		reply = aep.AppendRoster(nil, idRaw, entries)
	}
	if size > maxRosterBytes || len(reply) > maxRosterBytes {
		k.refuse(&aep.ErrorFrame{
			Code: aep.CodeLimitExceeded, IDRaw: idRaw,
			Detail: fmt.Sprintf("the roster is larger than %d bytes (fixed limit)", maxRosterBytes),
		})
		return
	}
	k.peer.Reply(text(reply))
}
