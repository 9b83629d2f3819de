package control

import (
	"fmt"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/internal/aep/entry"
	"github.com/sluice-relay/sluice/internal/aep/hub"
	"github.com/sluice-relay/sluice/internal/auth"
)

// maxRosterBytes bounds a roster, which is sent as one frame. A larger one is refused, never
// truncated (R381).
const maxRosterBytes = 1 << 20

// roster is a list of claims. It has no entries once Bytes exceeds maxRosterBytes.
type roster struct {
	Entries []aep.RosterEntry
	Bytes   int // at most the size of the entries' JSON
}

// add appends entries and reports whether they fit.
func (r *roster) add(size int, entries ...aep.RosterEntry) bool {
	r.Bytes += size
	if r.Bytes > maxRosterBytes {
		r.Entries = nil
		return false
	}
	r.Entries = append(r.Entries, entries...)
	return true
}

// frame returns the reply to a roster request.
func (r *roster) frame(idRaw []byte) []byte {
	reply := aep.AppendRoster(nil, idRaw, r.Entries)
	if max(r.Bytes, len(reply)) > maxRosterBytes {
		reply = aep.AppendError(nil, &aep.ErrorFrame{
			Code: aep.CodeLimitExceeded, IDRaw: idRaw,
			Detail: fmt.Sprintf("the roster is larger than %d bytes (fixed limit)", maxRosterBytes),
		})
	}
	return entry.TextFrame(reply)
}

// localRoster returns this node's claims that g may see. Any goroutine.
func (r *Router) localRoster(g *auth.Grant) (list roster) {
	r.hub.EachClaim(g, func(session string, k *hub.Claimant) bool {
		h := k.Hello
		return list.add(len(`{"session":""}`)+len(session)+len(h.Agent)+len(h.Instance)+len(h.Control)+len(h.Emits),
			aep.RosterEntry{Session: session, Agent: h.Agent, Instance: h.Instance, Control: h.Control, Emits: h.Emits})
	})
	return list
}

// RosterFrame returns the reply to a request for the roster: the list of sessions, as far as g
// may see them, whose agents are connected to receive commands. A partial list would show
// connected agents as gone, so the reply is an error if any node fails to answer. In a cluster
// it blocks.
func (r *Router) RosterFrame(g *auth.Grant, idRaw []byte) (frame []byte) {
	var answers []nodeAnswer
	var err error
	if r.InCluster() {
		answers, err = r.collect(requestFor(opRoster, g))
	}
	if err != nil {
		return entry.TextFrame(aep.AppendError(nil, &aep.ErrorFrame{Code: aep.CodeUnavailable, IDRaw: idRaw, Detail: err.Error(), Temporary: true}))
	}
	list := r.localRoster(g)
	for _, a := range answers {
		list.add(a.Roster.Bytes, a.Roster.Entries...)
	}
	return list.frame(idRaw)
}
