package aepwsserver

import (
	"time"

	"github.com/sluice-relay/sluice/codec/aepws"
)

// upgraded enters OPENED, and registers the session at once if the handshake
// named and authorized it (B6, B7).
func (s *session) upgraded(in *input, do []action) []action {
	s.state = stateOpened
	s.query, s.tenant = in.session, in.tenant
	s.heartbeat = s.settings.heartbeat
	s.openBy = s.now + s.settings.openTimeout
	do = append(do, action{kind: actSetTimer, at: s.openBy})
	if s.settings.tokenRequired && in.proof == proofWrong {
		return s.unauthorized(in.message, do)
	}
	s.authorize(in)
	if s.authorized && s.query != "" {
		return s.register(s.query, do)
	}
	return do
}

func (s *session) authorize(in *input) {
	switch {
	case !s.settings.tokenRequired:
		s.authorized = true
	case in.proof == proofRight:
		s.authorized, s.credential = true, in.credential
	}
}

// open handles session.opened (B31, B32, B34).
func (s *session) open(in *input, do []action) []action {
	switch {
	case in.wrongVersion:
		do = s.leave(stateError, recordUnsupportedVersion, do)
		return fault(do, aepws.UnsupportedVersion, "only version 0.1 is supported", closeProtocol)
	case s.settings.tokenRequired && (in.proof == proofWrong || (in.proof == proofNone && !s.authorized)):
		return s.unauthorized(in.message, do)
	case s.registering:
		return append(do, action{kind: actSendRejected, denial: denyNotReady})
	case s.state == stateReady && in.session != "" && in.session != s.id:
		return append(do, action{kind: actSendRejected, denial: denyOtherID})
	case s.state == stateReady:
		return append(do, action{kind: actSendReady})
	}
	s.authorize(in)
	if in.tenant != "" {
		s.tenant = in.tenant
	}
	if in.hasHeartbeat {
		s.heartbeat = clampHeartbeat(in.heartbeat)
	}
	id := in.session
	if id == "" {
		id = s.query
	}
	return s.register(id, do)
}

// clampHeartbeat limits a requested interval; 0 turns heartbeats off (B36).
func clampHeartbeat(requested time.Duration) time.Duration {
	if requested == 0 {
		return 0
	}
	return min(max(requested, minHeartbeat), maxHeartbeat)
}

// register asks for the session; an empty id lets the relay make one (B32).
func (s *session) register(id string, do []action) []action {
	s.registering, s.id = true, id
	return append(do, action{kind: actRegister, session: id, tenant: s.tenant, credential: s.credential})
}

// registered handles the directory's answer: the session becomes READY or ends
// (B44).
func (s *session) registered(in *input, do []action) []action {
	if !s.registering {
		return do
	}
	if in.verdict == verdictTaken || in.verdict == verdictFull {
		s.registering = false // there is nothing to unregister
	}
	switch {
	case in.verdict == verdictTaken:
		return s.unauthorized(in.message, do)
	case in.verdict == verdictFull:
		return s.failed("", do)
	case in.session != "":
		s.id = in.session
	case s.id == "":
		return s.failed("", do) // the relay should have generated an id
	}
	s.state = stateReady
	s.registering = false
	s.named = true
	do = append(do,
		action{kind: actSendReady},
		action{kind: actRecord, what: recordOpened})
	if s.heartbeat <= 0 {
		s.heartbeat = 0
		return append(do, action{kind: actStopTimer})
	}
	s.heartbeatAt = s.now + s.heartbeat
	s.pongBy = s.now + pongIntervals*s.heartbeat
	return append(do, action{kind: actSetTimer, at: s.heartbeatAt})
}
