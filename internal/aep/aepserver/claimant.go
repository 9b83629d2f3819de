package aepserver

import (
	"container/list"
	"strings"
	"time"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/codec/wsframe"
	"github.com/sluice-relay/sluice/engine/loop"
	"github.com/sluice-relay/sluice/internal/aep/hub"
)

// probeTimeout is how long a socket that shares a session with another may
// leave a ping unanswered before its claims are suspended (R392).
const probeTimeout = 5 * time.Second

// claimBytes is the memory of a claim besides its name: a list element and two map entries.
const claimBytes = 240

// claimed is the sessions that a socket claims, which means that it receives their commands.
//
// When a connection breaks without the relay noticing, the agent's dead connection and its new
// one both claim its sessions. The relay cannot tell from their identities which is alive, so
// it sends a ping. If a socket does not answer, its claims are suspended: they are taken out of
// the fleet's shared map until the socket sends something again.
type claimed struct {
	hub.Claimant // what other loops see

	// Owned by the loop.
	sessions  map[string]*list.Element
	recent    list.List // session names, most recently active first
	bytes     int64     // of the claims
	heardAt   time.Time // Peer.LastHeard at the unanswered ping; else zero
	deadline  loop.Timer
	suspended bool
	hasHeld   bool // some of its claims may be among the fleet's Holds
}

// claim registers the socket to receive a session's commands, or marks its existing claim as
// recently active (R145). Consumers and closed sockets claim nothing. If the socket would
// exceed maxClaims or its fleet's share of memory, its least recently active claims are dropped
// (R146, R1835). holder identifies the session's only permitted publisher if the session is
// exclusive, and is "" otherwise.
func (k *socket) claim(session, holder string) {
	if k.Greeting.Load().Role == aep.RoleConsumer || k.peer.Gone() {
		return
	}
	if k.claimed == nil {
		k.claimed = &claimed{
			Claimant: hub.Claimant{Hello: k.Greeting.Load(), Grant: k.grant, Conn: k},
			sessions: make(map[string]*list.Element),
		}
		k.claimed.deadline.Fire = k.onProbeTimeout
	}
	c := k.claimed
	if holder != "" && holder == k.grant.Holder() {
		k.hold(session)
	}
	if latest := c.recent.Front(); latest != nil && latest.Value.(string) == session {
		return
	}
	if el := c.sessions[session]; el != nil {
		c.recent.MoveToFront(el)
		return
	}
	bytes := c.bytes + claimSize(session)
	for len(c.sessions) >= maxClaims || (len(c.sessions) > 0 && bytes > c.bytes && !k.fleet.Claimed.Admits(bytes)) {
		bytes -= k.dropClaim(c.recent.Back())
	}
	k.fleet.Claimed.Resize(c.bytes, bytes)
	c.bytes = bytes
	// session is a substring of the event's text. Copy it, so that the claim does not keep the
	// whole event in memory.
	name := strings.Clone(session)
	c.sessions[name] = c.recent.PushFront(name)
	k.s.router.EnterClaim(k.fleet, name, k.claimant())
}

// onRelease ends the socket's claim on the session that the current frame names, if it has
// one (R3308).
func (k *socket) onRelease() {
	session, _ := k.w.scanner.StringMember("session")
	c := k.claimed
	if c == nil || c.sessions[session] == nil {
		return
	}
	bytes := c.bytes - k.dropClaim(c.sessions[session])
	k.fleet.Claimed.Resize(c.bytes, bytes)
	c.bytes = bytes
}

// dropClaim ends one claim. The caller gives its memory back to the fleet.
func (k *socket) dropClaim(el *list.Element) (freedBytes int64) {
	session := k.claimed.recent.Remove(el).(string)
	delete(k.claimed.sessions, session)
	k.releaseHold(session)
	k.s.router.LeaveClaim(k.fleet, session, k.claimant())
	return claimSize(session)
}

// hold records that this socket is the holder (the only permitted publisher) of an exclusive
// session. The record keeps other publishers out even after the session's summary, which
// normally names the holder, is gone (R2523).
func (k *socket) hold(session string) {
	k.claimed.hasHeld = true
	if !k.fleet.Holds.Has(session, k.claimant()) {
		k.fleet.Holds.Add(strings.Clone(session), k.claimant())
	}
}

func (k *socket) releaseHold(session string) {
	if k.claimed.hasHeld {
		k.fleet.Holds.Remove(session, k.claimant())
	}
}

func claimSize(session string) int64 { return claimBytes + int64(aep.TextBytes(session)) }

// claimListed claims the sessions of a hello and returns how many of them the
// grant does not allow.
func (k *socket) claimListed(h *aep.Hello) (refused int) {
	for _, session := range h.Sessions {
		if k.fleet.MayClaim(k.grant, h.Agent, session) {
			k.claim(session, k.fleet.OwnershipOf(session).Holder)
		} else {
			refused++
		}
	}
	return refused
}

// claimant returns nil if the socket has claimed nothing.
func (k *socket) claimant() *hub.Claimant {
	if k.claimed == nil {
		return nil
	}
	return &k.claimed.Claimant
}

// Probe implements hub.Claimant.Conn. Claimant.Probing ensures that at most one probe is
// queued for each socket. Any goroutine.
func (k *socket) Probe() { k.w.Loop().PostOrLater(k.probe) }

func (k *socket) probe() {
	c := k.claimed
	if c == nil { // closed meanwhile
		return
	}
	c.heardAt = k.peer.LastHeard()
	k.w.Loop().Schedule(&c.deadline, k.peer.Now().Add(probeTimeout))
	k.peer.Urgent(wsframe.AppendPing(nil, nil))
}

func (k *socket) onProbeTimeout() {
	c := k.claimed
	if k.peer.LastHeard().After(c.heardAt) { // part of a message, for example
		k.heard()
		return
	}
	c.suspended = true
	k.withdrawClaims()
	if skipped, ok := k.s.lines.Allow(k.peer.Now()); ok {
		k.s.cfg.Log.Info("claims of a silent connection are suspended",
			"client", k.peer.ClientAddr().String(), "sessions", len(c.sessions), "lines_left_out", skipped)
	}
}

// heard ends a probe and restores suspended claims.
func (k *socket) heard() {
	c := k.claimed
	if c == nil || c.heardAt.IsZero() {
		return
	}
	k.w.Loop().Cancel(&c.deadline)
	c.heardAt = time.Time{}
	c.Probing.Store(false)
	if c.suspended {
		c.suspended = false
		k.enterClaims()
	}
}

func (k *socket) enterClaims() {
	for session := range k.claimed.sessions {
		k.s.router.EnterClaim(k.fleet, session, k.claimant())
	}
}

func (k *socket) withdrawClaims() {
	for session := range k.claimed.sessions {
		k.s.router.LeaveClaim(k.fleet, session, k.claimant())
	}
}

func (k *socket) releaseHolds() {
	for session := range k.claimed.sessions {
		k.releaseHold(session)
	}
}

// passClaims moves the socket's claims (its registrations to receive sessions' commands) to its
// new grant after a token refresh. It does so if the fleet's sessions have owners, and the new
// grant has another name or publisher identity (Grant.Holder). Otherwise the claims would keep
// the old grant's rights to exclusive sessions, or to act for a person (R2526).
func (k *socket) passClaims() {
	c := k.claimed
	if c == nil || !k.fleet.HasOwners() {
		return
	}
	if c.Grant.Holder() == k.grant.Holder() && c.Grant.Name == k.grant.Name {
		return
	}
	k.releaseHolds()
	k.withdrawClaims()
	c.Grant = k.grant
	if !c.suspended {
		k.enterClaims()
	}
}

// releaseClaims forgets the claims of a socket that has closed.
func (k *socket) releaseClaims() {
	if k.claimed != nil {
		k.w.Loop().Cancel(&k.claimed.deadline)
		k.releaseHolds()
		k.withdrawClaims()
		k.fleet.Claimed.Resize(k.claimed.bytes, 0)
		k.claimed = nil
	}
}

// OnPong implements serve.ControlHandler.
func (k *socket) OnPong() { k.heard() }

// OnPeerClose implements serve.ControlHandler.
func (k *socket) OnPeerClose(int) {}

// OnFault implements serve.ControlHandler.
func (k *socket) OnFault(*wsframe.Error) []byte { return nil }
