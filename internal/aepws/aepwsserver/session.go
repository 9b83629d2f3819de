package aepwsserver

import "time"

// sessionState is a state of the contract's section 6.
type sessionState uint8

const (
	stateCreated sessionState = iota
	stateOpened
	stateReady
	stateClosed
	stateError
)

var stateNames = [...]string{"CREATED", "OPENED", "READY", "CLOSED", "ERROR"}

// String returns the name used in details.state (B33).
func (s sessionState) String() string {
	if int(s) >= len(stateNames) {
		return "unknown"
	}
	return stateNames[s]
}

func (s sessionState) terminal() bool { return s == stateClosed || s == stateError }

// Limits on the interval that a client requests (B36).
const (
	minHeartbeat = time.Second
	maxHeartbeat = 300 * time.Second
)

// pongIntervals is how many intervals may pass without a Pong (B37).
const pongIntervals = 3

// sessionSettings is what all sessions of a relay have in common. Immutable.
type sessionSettings struct {
	source        string        // "relay:<name>" (B64)
	tokenRequired bool          // B7
	heartbeat     time.Duration // B36; 0 is none
	openTimeout   time.Duration // B40
}

// session is the state machine that opens, times and closes an aepws session
// (section 6). The zero value with settings set is CREATED. Owned by the loop.
type session struct {
	settings *sessionSettings

	state       sessionState
	authorized  bool // a valid credential was presented, or none is needed
	registering bool // waiting for inRegistered; the state is still OPENED
	named       bool // has reached READY, so id is final

	id         string // registered, or being registered
	query      string // session_id of the handshake (B6)
	tenant     string
	credential credential
	heartbeat  time.Duration // in force (B36); 0 is none

	now         time.Duration // time of the last input (AEPWS-5)
	openBy      time.Duration // OPENED: B40
	heartbeatAt time.Duration // READY: next Ping and heartbeat
	pongBy      time.Duration // READY: B37
}

// name returns the session_id for outgoing events; empty means null.
func (s *session) name() string {
	if !s.named {
		return ""
	}
	return s.id
}

// step returns the next state and appends the actions to perform to do. now is
// monotonic time since any fixed moment. step has no side effects; in is
// borrowed until return.
func (s session) step(in *input, now time.Duration, do []action) (session, []action) {
	s.now = max(s.now, now)
	switch s.state {
	case stateCreated:
		do = s.stepCreated(in, do)
	case stateOpened, stateReady:
		do = s.stepLive(in, do)
	}
	return s, do
}

// stepCreated waits for the 101. An earlier failure has no session to end.
func (s *session) stepCreated(in *input, do []action) []action {
	switch in.kind {
	case inUpgraded:
		return s.upgraded(in, do)
	case inLost, inPeerClose, inMessageFault, inShutdown, inInternalFault:
		s.state = stateClosed
	}
	return do
}

// stepLive handles an input in OPENED or READY.
func (s *session) stepLive(in *input, do []action) []action {
	switch in.kind {
	case inOpen:
		return s.open(in, do)
	case inClosed:
		do = s.leave(stateClosed, recordClientClosed, do)
		return append(do, action{kind: actClose, closeCode: closeNormal})
	case inRegistered:
		return s.registered(in, do)
	case inPong:
		s.pong(in.presumed)
	case inTick:
		return s.tick(do)
	case inPeerClose:
		return s.peerClosed(in.closeCode, do)
	case inLost:
		return s.leave(stateError, recordLost, do)
	case inMessageFault:
		return s.faulted(in.fault, in.message, do)
	case inReplaced:
		return s.replaced(do)
	case inRevoked:
		return s.unauthorized(in.message, do)
	case inShutdown:
		do = s.leave(stateClosed, recordShutdown, do)
		return closeSession(do, reasonPeerDisconnected, closeGoingAway)
	case inInternalFault:
		return s.failed(in.message, do)
	}
	return do
}
