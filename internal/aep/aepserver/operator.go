package aepserver

import (
	"cmp"
	"slices"
	"time"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/engine/serve"
	"github.com/sluice-relay/sluice/engine/session"
	"github.com/sluice-relay/sluice/internal/aep/entry"
	"github.com/sluice-relay/sluice/internal/auth"
)

func identityOf(g *auth.Grant, name string) serve.Identity {
	who := serve.Identity{Surface: "aep", Name: name, Fleet: g.Fleet, Grant: g.Name}
	if g.AllFleets {
		who.Fleet = "*"
	}
	return who
}

// Identity implements serve.IdentityHandler.
func (k *socket) Identity() serve.Identity {
	if hello := k.greeting.Load(); hello != nil {
		return identityOf(k.grant, cmp.Or(hello.Agent, hello.Instance))
	}
	return identityOf(k.grant, "")
}

// Identity implements serve.IdentityHandler.
func (st *eventStream) Identity() serve.Identity { return identityOf(st.grant, "") }

// Disconnect implements serve.DisconnectHandler. The closing frame says where to
// resume.
func (k *socket) Disconnect() { k.disconnect(cutOperator, 1013, cutOperator, serve.CloseTimeout) }

// Disconnect implements serve.DisconnectHandler.
func (st *eventStream) Disconnect() {
	st.s.cut(st.peer, "sse", cutOperator)
	st.endWith(cutOperator)
}

// Refusals returns whose events were refused, and why. Any goroutine.
func (s *Surface) Refusals() *serve.Tally { return &s.refusalLines.tally }

// maxRescanBytes bounds the events that are parsed again to read their time.
const maxRescanBytes = 64 << 10

// RecentSession describes a buffered session for operators.
type RecentSession struct {
	session.Usage
	Fleet string
	// Agent, Type and Time are those of its last event. Time is zero if that event
	// is very large or has no valid time.
	Agent, Type string
	Time        time.Time
}

// RecentSessions returns the n most recently written sessions of a fleet, or of
// all fleets for "", and how many sessions there are. Any goroutine.
func (s *Surface) RecentSessions(fleet string, n int) (list []RecentSession, total int) {
	for _, f := range s.hub.FleetsOf(&auth.Grant{Fleet: fleet, AllFleets: fleet == ""}) {
		total += f.Buffers.Sessions()
		for _, u := range f.Buffers.Recent(n) {
			list = append(list, RecentSession{Usage: u, Fleet: f.Name})
		}
		slices.SortFunc(list, func(a, b RecentSession) int { return cmp.Compare(b.Written, a.Written) })
		list = list[:min(len(list), n)]
	}
	var scanner aep.Scanner
	for i := range list {
		r, ev := &list[i], entry.EventOf(list[i].Last)
		r.Agent, r.Type = ev.Agent(), ev.Type()
		if len(ev.Text()) <= maxRescanBytes && scanner.Scan(ev.Text()) == nil {
			at, _ := scanner.StringMember("time")
			r.Time, _ = time.Parse(time.RFC3339, at)
		}
	}
	return list, total
}
