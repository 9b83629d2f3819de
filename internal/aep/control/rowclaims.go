package control

import (
	"crypto/sha256"
	"encoding/binary"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/codec/rawjson"
	"github.com/sluice-relay/sluice/internal/aep/hub"
	"github.com/sluice-relay/sluice/internal/aep/summary"
)

// keptClaim is the relay's own claim on the session of a live kept question.
var keptClaim = summary.Claim{Connected: true, Commands: `["control.attention.respond","control.cancel"]`}

// localClaim describes a session's claimants on this node (R1105). Any goroutine.
func localClaim(f *hub.Fleet, session string) (c summary.Claim) {
	if aep.IsKeptSession(session) && f.Summaries.IsConnected(session) {
		return keptClaim
	}
	var hello *aep.Hello
	f.EachClaimOn(session, func(k *hub.Claimant) bool {
		c.Connected = true
		if k.Grant.Filter == nil || k.ReachableBy(nil, session, f.FirstEvent(session)) {
			hello = k.Hello
		}
		return hello == nil
	})
	if hello != nil && summary.OriginOf(session).TakesCommands() {
		c.Commands = commandsText(hello.Accepts)
		if c.Commands != "" && hello.KeepsSessions {
			c.Commands += `,"ends_sessions":false`
		}
	}
	return c
}

// maxCommandsBytes bounds the list of accepted command types in a session's row of the session
// list. The types come from the agent's hello message, and are repeated in the row of each of
// its sessions, for every client that watches the list.
const maxCommandsBytes = 1024

// commandsText returns as many of the commands among types as fit in maxCommandsBytes.
func commandsText(types []string) string {
	b := make([]byte, 0, 256)
	for _, typ := range types {
		if aep.ClassOf(typ) == aep.ClassCommand && len(b)+len(typ) < maxCommandsBytes {
			b = rawjson.AppendQuoted(append(b, ','), typ)
		}
	}
	if len(b) == 0 {
		return ""
	}
	b[0] = '['
	return string(append(b, ']'))
}

// claimKey stands for a fleet's session in few bytes, the same on every node.
type claimKey uint64

func claimKeyOf(fleet, session string) claimKey {
	sum := sha256.Sum256([]byte(fleet + "\x00" + session))
	return claimKey(binary.BigEndian.Uint64(sum[:]))
}

// RemoteClaims has the sessions that are claimed on other nodes, with their commands.
type RemoteClaims map[claimKey]string

func (set RemoteClaims) add(a *nodeAnswer) {
	for i, key := range a.Connected {
		commands := ""
		if i < len(a.Accepts) && uint(a.Accepts[i]) < uint(len(a.Commands)) { // an answer may have none
			commands = a.Commands[a.Accepts[i]]
		}
		set[key] = max(set[key], commands)
	}
}

// ClaimOn describes a session's claimants, here or on another node.
func (elsewhere RemoteClaims) ClaimOn(f *hub.Fleet, session string) summary.Claim {
	c := localClaim(f, session)
	if !c.Connected && len(elsewhere) > 0 {
		c.Commands, c.Connected = elsewhere[claimKeyOf(f.Name, session)]
	}
	return c
}
