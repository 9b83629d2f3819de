package aepws

import (
	"time"

	"github.com/sluice-relay/sluice/codec/rawjson"
)

// envelope checks the members that the scan noted (B17 to B24) and fills e.
func (s *Scanner) envelope(e *Envelope) {
	e.Faults = append(e.Faults, s.twice...)
	typ := s.typeMember(e)
	s.versions(e)
	s.checkType(e, typ)
	s.checkID(e)
	domain := e.Kind == KindDomain
	e.Source = s.identity(e, fieldSource, domain)
	e.CreatedAt = s.time(e, fieldCreated, domain)
	s.payload(e, domain)
	e.Target = s.identity(e, fieldTarget, false)
	e.Topic = s.identity(e, fieldTopic, false)
	e.SessionID = s.identity(e, fieldSession, false)
	e.ConversationID = s.identity(e, fieldConversation, false)
	e.TaskID = s.identity(e, fieldTask, false)
	e.CorrelationID = s.identity(e, fieldCorrelation, false)
	e.CausationID = s.identity(e, fieldCausation, false)
	e.TenantID = s.identity(e, fieldTenant, false)
	if raw := s.raw(fieldExpires); raw != nil && raw[0] != 'n' {
		e.ExpiresAt = s.time(e, fieldExpires, false)
		// The zero time, which some clients send for "none", also counts as expired.
		if e.ExpiresAt.Before(time.Unix(0, 0)) {
			e.ExpiresAt = time.Unix(0, 0).UTC()
		}
	}
	s.delivery(e)
	if raw := s.raw(fieldSchema); raw != nil && raw[0] != '"' {
		e.fault(InvalidEnvelope, "payload_schema is not a string")
	}
	s.authorization(e)
}

// add adds a fault to the list, which is bounded.
func (e *Envelope) add(f Fault) {
	if len(e.Faults) < MaxFaults {
		e.Faults = append(e.Faults, f)
	}
}

func (e *Envelope) fault(code Code, text string) { e.add(Fault{Code: code, Text: text}) }

// raw returns the raw value of a member, nil when it is absent.
func (s *Scanner) raw(f field) []byte {
	at := s.fields[f]
	if at.end == 0 {
		return nil
	}
	return s.text[at.start:at.end]
}

// typeMember reads the type and classifies the event as control or domain. The
// other checks depend on that.
func (s *Scanner) typeMember(e *Envelope) []byte {
	raw := s.raw(fieldType)
	if raw == nil {
		return nil
	}
	typ, _ := s.content(raw)
	if ValidType(typ) {
		e.Kind = kindOf(typ)
	}
	return typ
}

// versions validates aep_version and spec_version (B19).
func (s *Scanner) versions(e *Envelope) {
	for f := fieldAEPVersion; f <= fieldSpecVersion; f++ {
		raw := s.raw(f)
		if raw == nil {
			continue
		}
		e.Versions |= 1 << f
		switch version, ok := s.content(raw); {
		case !ok || len(version) == 0:
			e.fault(InvalidEnvelope, textReasons[f])
		case string(version) != Version:
			e.fault(UnsupportedVersion, versionReasons[f])
		}
	}
	if e.Versions == 0 && e.Kind == KindDomain {
		e.fault(InvalidEnvelope, missingReasons[fieldAEPVersion])
	}
}

// checkType checks that the type is well formed and allowed (B24).
func (s *Scanner) checkType(e *Envelope, typ []byte) {
	switch {
	case s.raw(fieldType) == nil:
		e.fault(InvalidEnvelope, missingReasons[fieldType])
	case len(typ) == 0:
		e.fault(InvalidEnvelope, textReasons[fieldType])
	case !ValidType(typ):
		e.fault(InvalidEventType, "type is not 2 to 8 segments of [a-z][a-z0-9_]* in at most 128 bytes (fixed limit)")
	case e.Kind == KindUnknownControl:
		e.fault(ProtocolError, "type is not a known control event: the categories session, capabilities, subscription and event are reserved")
	case e.Kind == KindDomain && s.Types != nil && !s.Types.Has(typ):
		e.add(Fault{InvalidEventType, "type is not in the registry (AEPWS_STRICT_TYPES=1): add it to AEPWS_EXTRA_TYPES", ReasonUnknownType})
	default:
		e.Type = typ
	}
}

// checkID validates the event id (B20).
func (s *Scanner) checkID(e *Envelope) {
	raw := s.raw(fieldID)
	if raw == nil {
		if e.Kind == KindDomain {
			e.fault(InvalidEnvelope, missingReasons[fieldID])
		}
		return
	}
	id, ok := s.content(raw)
	switch {
	case !ok || len(id) == 0:
		e.fault(InvalidEnvelope, textReasons[fieldID])
	case !isVisible(id, maxIDBytes):
		e.fault(InvalidEnvelope, "id is not 1 to 128 visible ASCII characters (fixed limit)")
	}
	e.ID = id
}

// identity validates an identifier other than the event id (B20).
func (s *Scanner) identity(e *Envelope, f field, required bool) []byte {
	raw := s.raw(f)
	if raw == nil {
		if required {
			e.fault(InvalidEnvelope, missingReasons[f])
		}
		return nil
	}
	switch text, ok := s.content(raw); {
	case !ok || len(text) == 0:
		e.fault(InvalidEnvelope, textReasons[f])
	case len(text) > maxIdentityBytes:
		e.fault(InvalidEnvelope, longReasons[f])
	default:
		return text
	}
	return nil
}

// time parses a timestamp member (B21).
func (s *Scanner) time(e *Envelope, f field, required bool) time.Time {
	raw := s.raw(f)
	if raw == nil {
		if required {
			e.fault(InvalidEnvelope, missingReasons[f])
		}
		return time.Time{}
	}
	text, ok := s.content(raw)
	if !ok || len(text) == 0 {
		e.fault(InvalidEnvelope, textReasons[f])
		return time.Time{}
	}
	t, ok := parseTime(text)
	if !ok {
		e.fault(InvalidEnvelope, timeReasons[f])
	}
	return t
}

var emptyObject = []byte("{}")

// payload validates the payload member (B22).
func (s *Scanner) payload(e *Envelope, domain bool) {
	raw := s.raw(fieldPayload)
	switch {
	case raw != nil && (domain || raw[0] == '{'):
		e.Payload = raw
	case raw != nil:
		e.fault(InvalidEnvelope, objectReasons[fieldPayload])
	case domain:
		e.fault(InvalidEnvelope, missingReasons[fieldPayload])
	default:
		e.Payload = emptyObject
	}
}

// delivery validates the delivery member (B23) and records the span to cut from
// the stored form (B57).
func (s *Scanner) delivery(e *Envelope) {
	raw := s.raw(fieldDelivery)
	if raw == nil {
		return
	}
	e.cutStart, e.cutEnd = s.beforeDelivery, int(s.fields[fieldDelivery].end)
	if s.beforeDelivery == 0 {
		e.cutStart = e.start + 1
		if s.afterDelivery > 0 {
			e.cutEnd = s.afterDelivery
		}
	}
	if raw[0] != '{' {
		e.fault(InvalidEnvelope, objectReasons[fieldDelivery])
		return
	}
	bad := false
	for m := rawjson.MembersOf(raw); m.Next(); {
		switch string(s.unescaped(m.Name())) {
		case "mode":
			name, _ := s.content(m.Value)
			e.Mode = modeOf(name)
			bad = e.Mode == ModeAbsent
		case "retry":
			e.Retry = m.Value
		}
	}
	if bad {
		e.fault(InvalidEnvelope, "delivery.mode is not best_effort, at_least_once or replayable")
	}
}

// authorization reads the scheme and token (B7).
func (s *Scanner) authorization(e *Envelope) {
	raw := s.raw(fieldAuthorization)
	if raw == nil {
		return
	}
	if raw[0] != '{' {
		e.fault(InvalidEnvelope, objectReasons[fieldAuthorization])
		return
	}
	for m := rawjson.MembersOf(raw); m.Next(); {
		switch string(s.unescaped(m.Name())) {
		case "scheme":
			e.Scheme, _ = s.content(m.Value)
		case "token":
			e.Token, _ = s.content(m.Value)
		}
	}
}
