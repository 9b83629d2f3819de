package aepwsserver

import (
	"cmp"

	"github.com/sluice-relay/sluice/codec/aepws"
)

// leave enters a terminal state. Callers append their messages to the peer
// afterwards (AEPWS-2, AEPWS-3).
func (s *session) leave(to sessionState, what record, do []action) []action {
	if s.state == stateReady {
		do = append(do, action{kind: actEndSubscriptions})
	}
	if (s.state == stateReady && what != recordReplaced) || s.registering {
		do = append(do, action{kind: actUnregister, session: s.id, tenant: s.tenant})
	}
	if s.state == stateOpened || s.heartbeat > 0 {
		do = append(do, action{kind: actStopTimer})
	}
	s.state, s.registering = to, false
	return append(do, action{kind: actRecord, what: what})
}

// closeSession sends session.closed and closes the connection (B43).
func closeSession(do []action, reason string, code uint16) []action {
	return append(do,
		action{kind: actSendClosed, reason: reason},
		action{kind: actClose, closeCode: code})
}

// fault sends session.error and closes the connection (B43).
func fault(do []action, code aepws.Code, message string, closeCode uint16) []action {
	return append(do,
		action{kind: actSendError, code: code, reason: message},
		action{kind: actClose, closeCode: closeCode})
}

func (s *session) unauthorized(message string, do []action) []action {
	do = s.leave(stateError, recordUnauthorized, do)
	return fault(do, aepws.Unauthorized, cmp.Or(message, "the credential is missing or not valid for this session"), closeUnauthorized)
}

func (s *session) failed(message string, do []action) []action {
	do = s.leave(stateError, recordInternalFault, do)
	return fault(do, aepws.InternalError, cmp.Or(message, "the relay failed; try again"), closeInternal)
}

// replaced ends a session that another connection took over (B44). Only a READY
// session can be taken over.
func (s *session) replaced(do []action) []action {
	if s.state != stateReady {
		return do
	}
	do = s.leave(stateClosed, recordReplaced, do)
	return closeSession(do, reasonReplaced, closeNormal)
}

// faultEnd has each fault's error message and close code. An empty message
// means that no session.error is sent (B13, B14, B16).
var faultEnd = [faultCount]struct {
	message string
	code    uint16
}{
	faultBinary:    {"binary frames are not supported; send events as text", closeProtocol},
	faultFragment:  {"fragmented messages are refused (AEPWS_FRAGMENTS=refuse)", closeProtocol},
	faultNotObject: {"a message must be one JSON object", closeProtocol},
	faultUTF8:      {"", closeInvalidText},
	faultTooBig:    {"", closeTooBig},
	faultFrame:     {"", closeProtocol},
}

// faulted ends a connection whose message cannot be read (B11 to B16).
func (s *session) faulted(f messageFault, message string, do []action) []action {
	if f >= faultCount {
		f = faultFrame
	}
	end := faultEnd[f]
	do = s.leave(stateError, recordMessageFault, do)
	if end.message == "" {
		return append(do, action{kind: actClose, closeCode: end.code})
	}
	return fault(do, aepws.ProtocolError, cmp.Or(message, end.message), end.code)
}

// peerClosed answers a close frame (B42).
func (s *session) peerClosed(code uint16, do []action) []action {
	answer := code
	switch {
	case code == 0 || code == closeNormal:
		answer = closeNormal
		do = s.leave(stateClosed, recordNormal, do)
	case code == closeGoingAway:
		do = s.leave(stateClosed, recordPeerDisconnected, do)
	case code == closeProtocol:
		do = s.leave(stateError, recordPeerProtocolError, do)
	case code == closeUnauthorized:
		do = s.leave(stateError, recordPeerUnauthorized, do)
	case code == closeInternal:
		do = s.leave(stateError, recordPeerInternalError, do)
	case !mayBeSent(code):
		answer = closeProtocol
		do = s.leave(stateError, recordBadCloseCode, do)
	default:
		do = s.leave(stateClosed, recordPeerCode, do)
		do[len(do)-1].closeCode = code
	}
	return append(do, action{kind: actClose, closeCode: answer})
}

// mayBeSent reports whether a close frame may carry the code (RFC 6455, 7.4.2).
// B42 allows the reserved code 1004, but the frame reader refuses it earlier.
func mayBeSent(code uint16) bool {
	switch code {
	case 1005, 1006, 1015:
		return false
	}
	return (code >= 1000 && code < 1015) || (code >= 3000 && code < 5000)
}
