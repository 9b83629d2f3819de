package aepws

import (
	"bytes"
	"errors"
	"strconv"

	"github.com/sluice-relay/sluice/codec/rawjson"
	"github.com/sluice-relay/sluice/codec/wsframe"
)

// openDelivery ends a stored form, followed by `"retry":...,` if the publisher
// set it. AppendDelivery continues from there.
const openDelivery = `,"delivery":{`

// StoredForm appends the text that the log stores for an event, which must have
// no faults. Members keep their order and bytes, except that `delivery` moves
// to the end, contains only the publisher's `retry`, and is left unclosed
// (B57). AppendDelivery completes it to a valid event. Pure.
func StoredForm(dst []byte, e *Envelope) []byte {
	text := e.text
	if e.cutEnd == 0 {
		dst = append(dst, text[e.start:e.lastEnd]...)
	} else {
		dst = append(dst, text[e.start:e.cutStart]...)
		dst = append(dst, text[e.cutEnd:max(e.lastEnd, e.cutEnd)]...)
	}
	dst = append(dst, openDelivery...)
	if e.Retry != nil {
		dst = append(dst, `"retry":`...)
		dst = append(dst, e.Retry...)
		dst = append(dst, ',')
	}
	return dst
}

// StoredBytes returns an upper bound of what StoredForm appends.
func (e *Envelope) StoredBytes() int {
	return e.lastEnd - e.start + len(openDelivery) + len(`"retry":,`) + len(e.Retry)
}

// Delivery is the metadata that the relay adds to a delivered event (B57, B58,
// B60).
type Delivery struct {
	Mode           Mode
	Sequence       int64  // the event's number, at least 1
	ID             string // the event's id, for the cursor
	SubscriptionID string
	Attempt        int   // omitted if below 2 (B58)
	Dropped        int64 // events skipped just before; 0 is omitted (B60)
}

// AppendDelivery appends the complete event: a stored form, which is borrowed
// until return, and its delivery. It copies the stored form once. Pure.
func AppendDelivery(dst, stored []byte, d *Delivery) []byte {
	return d.append(append(dst, stored...))
}

// AppendDeliveryFrame is AppendDelivery wrapped in an unmasked WebSocket text
// frame (B10). Pure.
func AppendDeliveryFrame(dst, stored []byte, d *Delivery) []byte {
	var scratch [maxTailBytes]byte
	tail := d.append(scratch[:0])
	dst = wsframe.AppendHeader(dst, wsframe.OpText, len(stored)+len(tail))
	dst = append(dst, stored...)
	return append(dst, tail...)
}

// maxTailBytes holds the tail of a usual delivery: fixed text, three numbers,
// an id of 128 characters that are all escaped, and a subscription's id.
const maxTailBytes = 512

// append appends the members of delivery, and closes it and the event.
func (d *Delivery) append(dst []byte) []byte {
	dst = append(dst, `"mode":"`...)
	dst = append(dst, d.Mode.String()...)
	dst = append(dst, `","sequence":`...)
	dst = strconv.AppendInt(dst, d.Sequence, 10)
	dst = append(dst, `,"cursor":`...)
	dst = appendQuotedCursor(dst, d.ID, d.Sequence)
	dst = append(dst, `,"subscription_id":`...)
	dst = rawjson.AppendQuoted(dst, d.SubscriptionID)
	if d.Attempt > 1 {
		dst = append(dst, `,"attempt":`...)
		dst = strconv.AppendInt(dst, int64(d.Attempt), 10)
	}
	if d.Dropped > 0 {
		dst = append(dst, `,"dropped":`...)
		dst = strconv.AppendInt(dst, d.Dropped, 10)
	}
	return append(dst, '}', '}')
}

// AppendOriginal appends a stored form as the event that was published, for a
// dead letter (B58): delivery has the publisher's retry and mode, and is
// omitted when there was neither. Pure.
func AppendOriginal(dst, stored []byte, mode Mode) []byte {
	dst = append(dst, stored...)
	end := len(dst)
	switch {
	case mode != ModeAbsent:
		dst = append(dst, `"mode":"`...)
		dst = append(dst, mode.String()...)
		return append(dst, `"}}`...)
	case bytes.HasSuffix(stored, []byte(openDelivery)):
		return append(dst[:end-len(openDelivery)], '}')
	}
	return append(dst[:end-1], '}', '}') // replaces the comma after retry
}

// ErrStored reports text that StoredForm cannot have produced, which means that
// the log file is corrupt.
var ErrStored = errors.New("not the stored form of an event")

// ReadStored validates a stored form read from the log and returns its
// attributes. Strings without escapes alias stored, which must not change
// afterwards. tenant is the event's tenant, which may have come from the aepws
// session (B46). The error is ErrStored.
func (s *Scanner) ReadStored(stored []byte, tenant string) (Attributes, error) {
	s.reset(stored)
	if len(stored) > rawjson.MaxTextBytes || len(stored) == 0 || stored[0] != '{' {
		return Attributes{}, ErrStored
	}
	if !s.scanStored() || len(s.twice) > 0 {
		return Attributes{}, ErrStored
	}
	typ := s.storedString(fieldType)
	if !ValidType(typ) {
		return Attributes{}, ErrStored
	}
	return Attributes{
		Type:           typ,
		Source:         s.storedString(fieldSource),
		Target:         s.storedString(fieldTarget),
		Topic:          s.storedString(fieldTopic),
		SessionID:      s.storedString(fieldSession),
		ConversationID: s.storedString(fieldConversation),
		TaskID:         s.storedString(fieldTask),
		TenantID:       tenant,
	}, nil
}

// scanStored scans the members of a stored form up to its open end.
func (s *Scanner) scanStored() bool {
	b := s.text
	for i := rawjson.SkipSpace(b, 1); ; i = rawjson.SkipSpace(b, i+1) {
		end, escaped := s.json.Name(i)
		if end < 0 {
			return false
		}
		f := s.identify(b[i+1:end-1], escaped)
		if i = s.json.Colon(end); i < 0 {
			return false
		}
		if f == fieldDelivery {
			return s.scanOpenDelivery(i)
		}
		value := i
		if i = s.json.Value(i, 1); i < 0 {
			return false
		}
		if f != fieldOther {
			s.fields[f] = span{uint32(value), uint32(i)}
		}
		if i = rawjson.SkipSpace(b, i); i >= len(b) || b[i] != ',' {
			return false
		}
	}
}

// scanOpenDelivery scans the unclosed delivery value that ends a stored form.
func (s *Scanner) scanOpenDelivery(i int) bool {
	rest := s.text[i:]
	if string(rest) == "{" {
		return true
	}
	const retry = `{"retry":`
	if !bytes.HasPrefix(rest, []byte(retry)) {
		return false
	}
	i = s.json.Value(i+len(retry), 2)
	return i >= 0 && string(s.text[i:]) == ","
}

// storedString returns a string member, or "" if it is absent or not a string.
// The result may alias the stored text, but never the scratch.
func (s *Scanner) storedString(f field) string {
	raw := s.raw(f)
	if raw == nil || raw[0] != '"' {
		return ""
	}
	inner := raw[1 : len(raw)-1]
	if bytes.IndexByte(inner, '\\') >= 0 {
		return string(s.unescaped(inner))
	}
	return borrow(inner)
}
