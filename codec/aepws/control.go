package aepws

import (
	"bytes"
	"math"
	"strconv"

	"github.com/sluice-relay/sluice/codec/rawjson"
)

// The requests in this file are read from the payload of an admitted control
// event. Their slices are decoded strings, nil where absent, and borrowed until
// the next Scan. A *Fault is answered with event.rejected.

// Bounds of a heartbeat interval in milliseconds (B36).
const (
	MinHeartbeatMillis = 1000
	MaxHeartbeatMillis = 300_000
)

// OpenRequest is session.opened (B31, B32, B36, B46).
type OpenRequest struct {
	// SessionID is the payload's or the envelope's; nil when neither has one.
	SessionID []byte
	// UnsupportedVersion is set if version is present and not "0.1". The relay
	// then sends session.error and closes with 1002.
	UnsupportedVersion bool
	// HasHeartbeat is set if the client requested an interval. HeartbeatMillis is
	// that interval, clamped, or 0 for no heartbeats.
	HasHeartbeat    bool
	HeartbeatMillis int
	Token           []byte // set if the scheme is bearer, ignoring case
	TenantID        []byte
}

// ReadOpen reads session.opened. An invalid session id is a fault (B32).
func (s *Scanner) ReadOpen(e *Envelope, r *OpenRequest) *Fault {
	*r = OpenRequest{SessionID: e.SessionID, TenantID: e.TenantID}
	if bytes.EqualFold(e.Scheme, []byte("bearer")) {
		r.Token = e.Token
	}
	for m := rawjson.MembersOf(e.Payload); m.Next(); {
		switch string(s.unescaped(m.Name())) {
		case "session_id":
			if m.Value[0] == 'n' {
				continue
			}
			r.SessionID, _ = s.content(m.Value)
			if r.SessionID == nil {
				return &Fault{Code: InvalidEnvelope, Text: "payload.session_id is not a string"}
			}
		case "version":
			version, _ := s.content(m.Value)
			r.UnsupportedVersion = string(version) != Version
		case "capabilities":
			s.heartbeat(m.Value, r)
		}
	}
	if r.SessionID != nil && !ValidSessionID(r.SessionID) {
		return &Fault{Code: InvalidEnvelope, Text: "session_id is not 1 to 128 visible ASCII characters (fixed limit)"}
	}
	return nil
}

// ValidSessionID reports whether id is a valid aepws session id (B32). Pure.
func ValidSessionID[T string | []byte](id T) bool { return isVisible(id, maxIDBytes) }

// heartbeat reads capabilities.heartbeat_interval_ms if that is a number (B36).
func (s *Scanner) heartbeat(capabilities []byte, r *OpenRequest) {
	if capabilities[0] != '{' {
		return
	}
	raw := s.find(capabilities, "heartbeat_interval_ms")
	if raw == nil || (raw[0] != '-' && !rawjson.IsDigit(raw[0])) {
		return
	}
	// Out of range gives an infinity, which is clamped like any number.
	wish, _ := strconv.ParseFloat(string(raw), 64)
	r.HasHeartbeat, r.HeartbeatMillis = true, 0
	if wish != 0 {
		r.HeartbeatMillis = int(math.Min(math.Max(wish, MinHeartbeatMillis), MaxHeartbeatMillis))
	}
}

// AckRequest is event.acknowledged of a subscriber (B58).
type AckRequest struct {
	EventID        []byte
	SubscriptionID []byte // nil: all subscriptions that were sent the event
	// HasCursor is set if a well-formed cursor was given.
	HasCursor      bool
	CursorID       []byte
	CursorSequence int64
}

// ReadAck reads event.acknowledged. A malformed cursor is ignored, because it
// is optional and the id identifies the event. It does not allocate.
func (s *Scanner) ReadAck(e *Envelope, r *AckRequest) *Fault {
	*r = AckRequest{}
	for m := rawjson.MembersOf(e.Payload); m.Next(); {
		switch string(s.unescaped(m.Name())) {
		case "acknowledged_event_id":
			r.EventID, _ = s.content(m.Value)
		case "subscription_id":
			if m.Value[0] == 'n' {
				continue
			}
			r.SubscriptionID, _ = s.content(m.Value)
			if r.SubscriptionID == nil {
				return &Fault{Code: InvalidEnvelope, Text: "payload.subscription_id is not a string"}
			}
		case "cursor":
			text, _ := s.content(m.Value)
			id, sequence, err := ParseCursor(text)
			r.HasCursor = err == nil
			r.CursorID = id
			r.CursorSequence = sequence
		}
	}
	if len(r.EventID) == 0 {
		return &Fault{Code: InvalidEnvelope, Text: "payload.acknowledged_event_id is not a non-empty string"}
	}
	return nil
}

// RejectRequest is event.rejected of a subscriber (B58).
type RejectRequest struct {
	EventID        []byte // nil if absent
	SubscriptionID []byte // nil: all subscriptions that were sent the event
	Error          []byte // raw, as sent (B26); nil: none
	Code           Code   // of Error
}

// ReadReject reads event.rejected. It never returns a fault, because rejecting
// a rejection could start an endless exchange (B26).
func (s *Scanner) ReadReject(e *Envelope, r *RejectRequest) {
	*r = RejectRequest{}
	for m := rawjson.MembersOf(e.Payload); m.Next(); {
		switch string(s.unescaped(m.Name())) {
		case "acknowledged_event_id":
			r.EventID, _ = s.content(m.Value)
		case "subscription_id":
			r.SubscriptionID, _ = s.content(m.Value)
		case "error":
			r.Error, r.Code = m.Value, s.errorCode(m.Value)
		}
	}
}

// errorCode returns the code of a client's error object (B26).
func (s *Scanner) errorCode(raw []byte) Code {
	if raw[0] != '{' {
		return ProtocolError
	}
	name := s.find(raw, "code")
	if name == nil {
		return ProtocolError
	}
	code, _ := s.content(name)
	return CodeOf(code)
}

// ReadCancel reads the subscription id of subscription.cancelled (B53).
func (s *Scanner) ReadCancel(e *Envelope) (subscriptionID []byte, fault *Fault) {
	if raw := s.find(e.Payload, "subscription_id"); raw != nil {
		subscriptionID, _ = s.content(raw)
	}
	if len(subscriptionID) == 0 {
		return nil, &Fault{Code: InvalidEnvelope, Text: "payload.subscription_id is not a non-empty string"}
	}
	return subscriptionID, nil
}
