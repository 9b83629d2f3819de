package aepserver

import (
	"cmp"

	"github.com/sluice-relay/sluice/engine/serve"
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
	if hello := k.Greeting.Load(); hello != nil {
		return identityOf(k.grant, cmp.Or(hello.Agent, hello.Instance))
	}
	return identityOf(k.grant, "")
}

// Identity implements serve.IdentityHandler.
func (st *eventStream) Identity() serve.Identity { return identityOf(st.grant, "") }

// Disconnect implements serve.DisconnectHandler. The closing frame says where to
// resume.
func (k *socket) Disconnect() { k.disconnect(reasonOperator, 1013, reasonOperator, serve.CloseTimeout) }

// Disconnect implements serve.DisconnectHandler.
func (st *eventStream) Disconnect() {
	st.s.noteDisconnect(st.peer, "sse", reasonOperator)
	st.endWith(reasonOperator)
}

// Refusals returns whose events were refused, and why. Any goroutine.
func (s *Surface) Refusals() *serve.Tally { return &s.refusalLines.tally }
