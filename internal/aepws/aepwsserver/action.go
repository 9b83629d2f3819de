package aepwsserver

import (
	"time"

	"github.com/sluice-relay/sluice/codec/aepws"
)

// actionKind is an effect that the state machine asks its caller to perform.
type actionKind uint8

const (
	actNone actionKind = iota

	// To the peer.
	actSendReady     // session.ready with the session's id and heartbeat (B35)
	actSendClosed    // session.closed: reason
	actSendError     // session.error: code, reason is its message
	actSendRejected  // event.rejected: denial
	actSendHeartbeat // session.heartbeat (B39)
	actSendPing      // a Ping (B37)
	actClose         // a close frame with closeCode, ahead of queued events

	// To the relay.
	actEndSubscriptions // end all, without notifying the client (B45)
	actRegister         // session, tenant, credential: step inRegistered at once
	actUnregister       // session, tenant
	actSetTimer         // at; replaces what was set
	actStopTimer
	actRecord // what, closeCode: log and counters

	actionCount
)

// Reasons of session.closed (B42, B44).
const (
	reasonReplaced         = "replaced"
	reasonPeerDisconnected = "peer_disconnected"
)

// Close codes that the relay initiates (B43).
const (
	closeNormal       = 1000
	closeGoingAway    = 1001
	closeProtocol     = 1002
	closeInvalidText  = 1007
	closeUnauthorized = 1008
	closeTooBig       = 1009
	closeInternal     = 1011
)

// record is a change in a session that is logged and counted.
type record uint8

const (
	recordOpened             record = iota // READY
	recordClientError                      // the client sent session.error; the session continues
	recordClientClosed                     // the client sent session.closed (B41)
	recordNormal                           // close 1000, or without a code (B42)
	recordPeerDisconnected                 // close 1001 (B42)
	recordPeerProtocolError                // close 1002 (B42)
	recordPeerUnauthorized                 // close 1008 (B42)
	recordPeerInternalError                // close 1011 (B42)
	recordPeerCode                         // another close code, in closeCode (B42)
	recordLost                             // no close frame (B42)
	recordBadCloseCode                     // a close code that may not be sent (B42)
	recordReplaced                         // B44
	recordShutdown                         // B43
	recordOpenTimeout                      // B40
	recordPongTimeout                      // B37
	recordUnsupportedVersion               // B31
	recordUnauthorized                     // B31, B44
	recordMessageFault                     // B11 to B16
	recordInternalFault                    // B43
	recordCount
)

var recordNames = [recordCount]string{
	"opened", "client_error", "client_closed", "normal", "peer_disconnected",
	"peer_protocol_error", "peer_unauthorized", "peer_internal_error", "peer_code",
	"lost", "bad_close_code", "replaced", "shutdown", "open_timeout", "pong_timeout",
	"unsupported_version", "unauthorized", "message_fault", "internal_fault",
}

// String returns the name used in logs and counters.
func (r record) String() string {
	if r >= recordCount {
		return "unknown"
	}
	return recordNames[r]
}

// action is one effect of a step. Each kind lists the fields that it uses.
type action struct {
	kind       actionKind
	what       record
	denial     denial
	closeCode  uint16
	code       aepws.Code
	reason     string
	session    string
	tenant     string
	credential credential
	at         time.Duration
}
