package aep

import (
	"strconv"
)

// AppendCapabilities appends the `capabilities` object of the discovery
// document and of the relay's hello (R55, R56). Buffer is the number of events
// kept for each session, boot the id drawn at start, "" to omit it.
func AppendCapabilities(dst []byte, buffer int, boot string) []byte {
	return Capabilities{Buffer: buffer, Boot: boot}.Append(dst)
}

// AppendDiscovery appends the discovery document (R55).
func AppendDiscovery(dst []byte, buffer int, boot string) []byte {
	dst = append(dst, `{"aep":["0.1"],"role":"collector","endpoints":{`+
		`"events":"/events","stream":"/stream","socket":"/socket"},`+
		`"capabilities":`...)
	dst = AppendCapabilities(dst, buffer, boot)
	return append(dst, '}')
}

// The details of a 426 and a 415, which say what to send (R1341).
const (
	VersionReason   = "send the header AEP-Version: 0.1, exactly once"
	MediaTypeReason = "send Content-Type: application/json for one event, or application/x-ndjson for one event per line"
)

// AppendVersions appends the body of a 426 (R70 check 2).
func AppendVersions(dst []byte) []byte {
	return append(dst, `{"versions":["0.1"],"detail":"`+VersionReason+`"}`...)
}

// AppendUnsupportedMediaType appends the body of a 415 (R70 check 3).
func AppendUnsupportedMediaType(dst []byte) []byte {
	return appendLineError(dst, "unsupported-media-type", -1, MediaTypeReason)
}

// AppendInvalidEvent appends the body that refuses an event (R70 check 8).
// Line counts non-blank lines from 0 (R72); detail is free text.
func AppendInvalidEvent(dst []byte, line int, detail string) []byte {
	return appendLineError(dst, "invalid-event", line, detail)
}

// AppendInvalidJSON appends the body that refuses a text which is not JSON
// (R73). A negative line is omitted.
func AppendInvalidJSON(dst []byte, line int, detail string) []byte {
	return appendLineError(dst, "invalid-json", line, detail)
}

// AppendControlRefused appends the body that refuses a command sent by HTTP
// (R70 check 9).
func AppendControlRefused(dst []byte, line int, detail string) []byte {
	return appendLineError(dst, "control-requires-duplex", line, detail)
}

// AppendTooLarge appends the body that refuses a body of more than maxBytes
// octets (R70 check 4).
func AppendTooLarge(dst []byte, maxBytes int64) []byte {
	dst = append(dst, `{"error":"payload-too-large","max_bytes":`...)
	dst = strconv.AppendInt(dst, maxBytes, 10)
	dst = appendStringMember(dst, "detail", TooLargeReason(maxBytes))
	return append(dst, '}')
}

// AppendTooMany appends the body that refuses a batch of count events where
// limit are allowed (R70 check 6).
func AppendTooMany(dst []byte, limit, count int) []byte {
	dst = append(dst, `{"error":"too-many-events","max":`...)
	dst = strconv.AppendInt(dst, int64(limit), 10)
	dst = append(dst, `,"count":`...)
	dst = strconv.AppendInt(dst, int64(count), 10)
	dst = appendStringMember(dst, "detail", TooManyReason(limit))
	return append(dst, '}')
}

// TooLargeReason is the detail of AppendTooLarge.
func TooLargeReason(maxBytes int64) string {
	return "request body is larger than " + strconv.FormatInt(maxBytes, 10) + " bytes (AEP_MAX_BODY)"
}

// TooManyReason is the detail of AppendTooMany.
func TooManyReason(limit int) string {
	return "batch has more than " + strconv.Itoa(limit) + " events (AEP_MAX_BATCH)"
}

// FromTooLargeReason is the client-facing message for ErrFromTooLarge.
func FromTooLargeReason(limit int) string {
	return "from has more than " + strconv.Itoa(limit) + " positions (AEP_MAX_FROM)"
}

func appendLineError(dst []byte, name string, line int, detail string) []byte {
	dst = append(dst, `{"error":"`...)
	dst = append(dst, name...)
	dst = append(dst, '"')
	if line >= 0 {
		dst = append(dst, `,"line":`...)
		dst = strconv.AppendInt(dst, int64(line), 10)
	}
	dst = appendStringMember(dst, "detail", detail)
	return append(dst, '}')
}
