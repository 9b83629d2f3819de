package client

import (
	"bytes"
	"encoding/json"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"
)

const (
	typeRespond  = "control.attention.respond"
	typeCancel   = "control.cancel"
	typeAccepted = "control.accepted"
	typeRejected = "control.rejected"
	typeEnded    = "session.ended"
	typeRelease  = "release" // a frame, not an event

	// maxEventBytes is what every relay takes as one message (R332).
	maxEventBytes = 1 << 20
	// maxMessageBytes is the relay's default limit for an event.
	maxMessageBytes = 16 << 20
	// positionBytes is room for an event's epoch, seq and sluiceexclusive.
	positionBytes = 64
)

// Event is an event that came from the relay. An absent member has its zero value.
type Event struct {
	ID, Type, Source, Agent      string
	Session, Run, Subject, Cause string
	Capture                      string
	Seq, Epoch                   int64
	Data                         json.RawMessage // part of Raw
	Raw                          json.RawMessage // the whole event, with its time and other attributes
}

// Attributes are further members of an event, such as "capture", "run",
// "subject" or "severity". A value is a string, an integer or a boolean.
type Attributes map[string]any

// ownMembers cannot be given as attributes.
var ownMembers = []string{"aep", "id", "type", "time", "source", "agent", "session", "epoch", "seq", "data"}

func eventOf(v value) Event {
	e := Event{Raw: json.RawMessage(v)}
	for name, member := range v.members() {
		switch string(name) {
		case "id":
			e.ID = member.text()
		case "type":
			e.Type = member.text()
		case "source":
			e.Source = member.text()
		case "agent":
			e.Agent = member.text()
		case "session":
			e.Session = member.text()
		case "run":
			e.Run = member.text()
		case "subject":
			e.Subject = member.text()
		case "cause":
			e.Cause = member.text()
		case "capture":
			e.Capture = member.text()
		case "seq":
			e.Seq = integerOf(member)
		case "epoch":
			e.Epoch = integerOf(member)
		case "data":
			e.Data = json.RawMessage(slices.Clip(member))
		}
	}
	return e
}

// integerOf also reads spellings such as 5.0 (R117).
func integerOf(v value) int64 {
	if n, err := strconv.ParseInt(string(v), 10, 64); err == nil {
		return n
	}
	f, _ := strconv.ParseFloat(string(v), 64) // 0 for what is no number
	return int64(f)
}

// isCommand reports whether the relay routes events of a type to an agent (R140).
func isCommand(typ string) bool {
	if vendor, ok := strings.CutPrefix(typ, "x."); ok {
		_, name, _ := strings.Cut(vendor, ".")
		return strings.HasPrefix(name, "control.")
	}
	return typ == typeRespond || typ == typeCancel || typ == "control.pause" || typ == "control.resume"
}

func endsRun(typ string) bool {
	return typ == "run.finished" || typ == "run.failed" || typ == "run.cancelled"
}

// checkEventType keeps the caller from publishing a command, or a frame of the protocol.
func checkEventType(typ string) error {
	switch {
	case !strings.Contains(typ, "."):
		return usage("an event's type needs a dot, as in run.started: %q", typ)
	case isCommand(typ):
		return usage("%s is a command: use Client.Command", typ)
	}
	return nil
}

// marshal returns the JSON text of a caller's object, which the caller does not
// share. It returns nil for nil.
func marshal(v any) (text value, err error) {
	switch v := v.(type) {
	case []byte:
		text = parseObject(bytes.Clone(v))
	case json.RawMessage:
		if v == nil {
			return nil, nil
		}
		text = parseObject(bytes.Clone(v))
	case string:
		text = parseObject([]byte(v))
	default:
		text, err = json.Marshal(v)
	}
	switch {
	case err != nil:
		return nil, usage("%w", err)
	case string(text) == "null":
		return nil, nil
	case text == nil, text[0] != '{', !utf8.Valid(text): // the relay would disconnect at each resend (R333)
		return nil, usage("an event and its data must be JSON objects in UTF-8, and this %T is not", v)
	}
	return text, nil
}

// draft returns an event without its position and its closing brace. Origin has
// the members that its sender always sets.
func draft(id, typ string, origin []byte, data any, attributes Attributes) ([]byte, error) {
	payload, err := marshal(data)
	if err != nil {
		return nil, err
	}
	var extra []byte
	for name := range attributes {
		if slices.Contains(ownMembers, name) {
			return nil, usage("the client sets %q itself, so it cannot be an attribute", name)
		}
	}
	if len(attributes) > 0 {
		if extra, err = marshal(attributes); err != nil {
			return nil, err
		}
	}
	const fixedBytes = 96 // names, punctuation and the time
	text := make([]byte, 0, fixedBytes+len(id)+len(typ)+len(origin)+len(extra)+len(payload)+positionBytes)
	text = append(text, `{"aep":"0.1","id":`...)
	text = appendString(text, id)
	text = append(text, `,"type":`...)
	text = appendString(text, typ)
	text = append(text, `,"time":"`...)
	text = appendTime(text, time.Now())
	text = append(text, `",`...)
	text = append(text, origin...)
	if extra != nil {
		text = append(text, ',')
		text = append(text, inside(extra)...)
	}
	if payload != nil {
		if _, named := attributes["capture"]; !named {
			text = append(text, `,"capture":"full"`...)
		}
		text = append(text, `,"data":`...)
		text = append(text, payload...)
	}
	if len(text)+positionBytes > maxEventBytes {
		return nil, usage("the %s has %d bytes, and the limit is 1 MiB", typ, len(text))
	}
	return text, nil
}

// appendTime appends a time in UTC with milliseconds. Package time has a fast path for
// RFC 3339 only without them.
func appendTime(text []byte, t time.Time) []byte {
	text = t.UTC().AppendFormat(text, time.RFC3339)
	millis := t.Nanosecond() / 1e6
	return append(text[:len(text)-1], '.', byte('0'+millis/100), byte('0'+millis/10%10), byte('0'+millis%10), 'Z')
}

// inside returns an object's text without its braces.
func inside(text []byte) []byte { return text[1 : len(text)-1] }
