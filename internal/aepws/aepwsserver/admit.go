package aepwsserver

import "github.com/sluice-relay/sluice/codec/aepws"

// denial is why a client's event is not accepted.
type denial uint8

const (
	admitted      denial = iota
	denyEnded            // discarded without a reply (B41)
	denyEnvelope         // rejected with the envelope's own faults (B25)
	denyNotReady         // B33
	denyOtherID          // B34
	denyRelayOnly        // B30
	denyForeign          // B46, B64
)

var denialErrors = [...]aepws.Error{
	denyNotReady:  {Code: aepws.ProtocolError, Message: "the session is not open", State: stateOpened.String()},
	denyOtherID:   {Code: aepws.ProtocolError, Message: "the session is already open with a different id"},
	denyRelayOnly: {Code: aepws.ProtocolError, Message: "only the relay may send this event type"},
	denyForeign:   {Code: aepws.Unauthorized, Message: "tenant_id differs from the session's tenant, or source is reserved for the relay"},
}

// admit decides whether the client may send e in the session's current state.
func (s *session) admit(e *aepws.Envelope) denial {
	switch {
	case s.state.terminal():
		return denyEnded
	case len(e.Faults) > 0:
		return denyEnvelope
	case s.state != stateReady && needsReady(e.Kind):
		return denyNotReady
	case e.Kind.RelayOnly():
		return denyRelayOnly
	case e.Kind.Control():
		return admitted
	case len(e.TenantID) > 0 && string(e.TenantID) != s.tenant, string(e.Source) == s.settings.source:
		return denyForeign
	}
	return admitted
}

func needsReady(kind aepws.Kind) bool {
	switch kind {
	case aepws.KindSessionOpened, aepws.KindSessionHeartbeat, aepws.KindSessionClosed,
		aepws.KindSessionError, aepws.KindCapabilitiesRequested:
		return false
	}
	return true
}

// deny discards or rejects the current message (B25, B29).
func (k *socket) deny(why denial) {
	switch l := k.l; why {
	case denyEnded:
		k.s.counts.discarded.Add(1)
	case denyEnvelope:
		k.noteRejected(l.envelope.Faults[0].Text)
		k.sendText(l.author.AppendFaults(l.buf[:0], k.machine.name(), l.w.Loop().Now(), &l.envelope))
	default:
		k.reject(denialErrors[why])
	}
}
