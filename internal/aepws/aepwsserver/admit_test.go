package aepwsserver

import (
	"time"

	codec "github.com/sluice-relay/sluice/codec/aepws"
)

// Scripts mix inputs of the state machine with events that only pass admit.
// These constants name those events and their outcomes.
const (
	inReady = inputCount + iota
	inHeartbeat
	inClientError
	inCapabilities
	inSubscribe
	inCancel
	inAcknowledge
	inReject
	inDomain
	inWrongControl
	inBadEnvelope
	stimulusCount
)

const (
	actSendCapabilities = actionCount + iota
	actSubscribe
	actCancel
	actAcknowledge
	actReject
	actPublish
	actDiscard
	outcomeCount
)

// clientEvents has each event's kind, and how a script shows that it is admitted.
var clientEvents = [stimulusCount]struct {
	kind     codec.Kind
	admitted actionKind
}{
	inOpen:         {kind: codec.KindSessionOpened},
	inClosed:       {kind: codec.KindSessionClosed},
	inReady:        {kind: codec.KindSessionReady},
	inHeartbeat:    {kind: codec.KindSessionHeartbeat},
	inWrongControl: {kind: codec.KindEventReplayed},
	inClientError:  {codec.KindSessionError, actRecord},
	inCapabilities: {codec.KindCapabilitiesRequested, actSendCapabilities},
	inSubscribe:    {codec.KindSubscriptionRequested, actSubscribe},
	inCancel:       {codec.KindSubscriptionCancelled, actCancel},
	inAcknowledge:  {codec.KindEventAcknowledged, actAcknowledge},
	inReject:       {codec.KindEventRejected, actReject},
	inDomain:       {codec.KindDomain, actPublish},
}

func (k inputKind) message() bool { return k >= inOpen && k < stimulusCount }

// stimulus is one line of a script.
type stimulus struct {
	input
	event    codec.Envelope
	badField codec.Fault // for inBadEnvelope
}

// receive calls admit and step as a socket does. A socket reads no event before
// the upgrade.
func (s session) receive(in *stimulus, now time.Duration, do []action) (session, []action) {
	if !in.kind.message() || s.state == stateCreated {
		return s.step(&in.input, now, do)
	}
	s.now = max(s.now, now)
	e := clientEvents[in.kind]
	in.event.Kind = e.kind
	if in.kind == inBadEnvelope {
		in.event.Faults = []codec.Fault{in.badField}
	}
	switch why := s.admit(&in.event); {
	case why == denyEnded:
		do = append(do, action{kind: actDiscard})
	case why != admitted:
		do = append(do, action{kind: actSendRejected, denial: why, code: in.badField.Code, reason: in.badField.Reason})
	case in.kind < inputCount:
		return s.step(&in.input, now, do)
	case e.admitted != actNone:
		do = append(do, action{kind: e.admitted, tenant: s.tenant, what: recordClientError})
	}
	return s, do
}
