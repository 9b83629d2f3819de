package aepws

import (
	"time"

	"github.com/sluice-relay/sluice/codec/rawjson"
)

// AppendAcknowledged appends event.acknowledged, which gives a publisher its
// event's id and sequence number (B55).
func (a *Author) AppendAcknowledged(dst []byte, h Head, eventID string, sequence int64) []byte {
	dst = a.begin(dst, &h, KindEventAcknowledged)
	dst = rawjson.AppendQuoted(append(dst, `{"acknowledged_event_id":`...), eventID)
	dst = appendQuotedCursor(append(dst, `,"cursor":`...), eventID, sequence)
	return append(dst, '}', '}')
}

// AppendRejected appends event.rejected (B29). id is the rejected event's id,
// or nil; Envelope.Answer builds the matching head. The errors member lists the
// text of every fault, or x's message if there are no faults.
func (a *Author) AppendRejected(dst []byte, h Head, id []byte, x Error, faults []Fault) []byte {
	dst = a.begin(dst, &h, KindEventRejected)
	dst = appendNullable(dst, `{"acknowledged_event_id":`, borrow(id))
	dst = x.append(append(dst, `,"error":`...), Version)
	dst = append(dst, `,"errors":[`...)
	if len(faults) == 0 {
		dst = rawjson.AppendQuoted(dst, x.Message)
	}
	for i := range faults {
		if i > 0 {
			dst = append(dst, ',')
		}
		dst = rawjson.AppendQuoted(dst, faults[i].Text)
	}
	return append(dst, `]}}`...)
}

// AppendFaults appends event.rejected for an invalid event. It lists all faults
// and uses the first as the error (B25). It appends nothing for a valid event.
func (a *Author) AppendFaults(dst []byte, sessionID string, now time.Time, e *Envelope) []byte {
	if len(e.Faults) == 0 {
		return dst
	}
	return a.AppendRejected(dst, e.Answer(sessionID, now), e.answerableID(), e.Faults[0].Answer(), e.Faults)
}

// AppendRedelivered appends event.redelivered, which goes before an event that
// is sent again; attempts count from 1, the first send (B58).
func (a *Author) AppendRedelivered(dst []byte, h Head, eventID string, attempt int, subscriptionID string) []byte {
	dst = a.begin(dst, &h, KindEventRedelivered)
	dst = rawjson.AppendQuoted(append(dst, `{"original_event_id":`...), eventID)
	dst = appendNumber(dst, `,"attempt":`, int64(attempt))
	dst = rawjson.AppendQuoted(append(dst, `,"subscription_id":`...), subscriptionID)
	return append(dst, '}', '}')
}

// AppendReplayed appends event.replayed, which ends a replay (B52). from is the
// client's cursor. to is the cursor of the last event sent; if none was sent it
// is empty and written as null.
func (a *Author) AppendReplayed(dst []byte, h Head, subscriptionID, from, to string, events int64) []byte {
	dst = a.begin(dst, &h, KindEventReplayed)
	dst = rawjson.AppendQuoted(append(dst, `{"subscription_id":`...), subscriptionID)
	dst = appendNullable(dst, `,"from_cursor":`, from)
	dst = appendNullable(dst, `,"to_cursor":`, to)
	dst = appendNumber(dst, `,"events_replayed":`, events)
	return append(dst, '}', '}')
}

// DeadLetter is an event that the relay has stopped trying to deliver (B58).
type DeadLetter struct {
	EventID        string
	SubscriptionID string
	Target         string // of the event; empty is null
	Attempts       int
	LastAttemptAt  time.Time // zero is null
	LastError      Error
	// ClientError is the raw error from the subscriber that rejected the event
	// (B26). If not nil, it replaces LastError.
	ClientError []byte
	Original    []byte // one JSON text; see AppendOriginal
}

// AppendDeadLettered appends event.dead_lettered. The head names the tenant of
// the event.
func (a *Author) AppendDeadLettered(dst []byte, h Head, d *DeadLetter) []byte {
	dst = a.begin(dst, &h, KindEventDeadLettered)
	dst = rawjson.AppendQuoted(append(dst, `{"original_event_id":`...), d.EventID)
	dst = rawjson.AppendQuoted(append(dst, `,"subscription_id":`...), d.SubscriptionID)
	dst = appendNullable(dst, `,"target":`, d.Target)
	dst = appendNumber(dst, `,"attempts":`, int64(d.Attempts))
	dst = appendNullableTime(dst, `,"last_attempt_at":`, d.LastAttemptAt)
	dst = append(dst, `,"last_error":`...)
	if d.ClientError != nil {
		dst = append(dst, d.ClientError...)
	} else {
		dst = d.LastError.append(dst, Version)
	}
	dst = append(append(dst, `,"original_event":`...), d.Original...)
	return append(dst, '}', '}')
}

// DeadLetterAttributes returns the filterable fields of a dead letter (B58).
func (a *Author) DeadLetterAttributes(tenant string) Attributes {
	return Attributes{Type: deadLettered, Source: a.source, TenantID: tenant}
}
