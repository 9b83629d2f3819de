package aepserver

import (
	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/codec/jsontext"
)

// claim is what a row says about the sockets that claim its session.
type claim struct {
	connected bool
	commands  string // a JSON array, or "" for none
}

// localClaim describes a session's claimants on this node (R1105). Any goroutine.
func (f *fleet) localClaim(session string) (c claim) {
	var hello *aep.Hello
	f.claims.eachOf(session, func(k *socket) bool {
		if c.connected = true; k.claimed.filter == nil || k.reachableBy(nil, session, f.firstEvent(session)) {
			hello = k.greeting.Load()
		}
		return hello == nil
	})
	if hello != nil {
		c.commands = commandsText(hello.Accepts)
	}
	return c
}

// commandsText returns as many of the commands among types as fit in maxFactBytes.
func commandsText(types []string) string {
	b := make([]byte, 0, 256)
	for _, typ := range types {
		if aep.ClassOf(typ) == aep.ClassCommand && len(b)+len(typ) < maxFactBytes {
			b = jsontext.AppendQuoted(append(b, ','), typ)
		}
	}
	if len(b) == 0 {
		return ""
	}
	b[0] = '['
	return string(append(b, ']'))
}

// claimOn describes a session's claimants for its row.
func (s *Surface) claimOn(key rowKey) claim { return key.fleet.localClaim(key.session) }
