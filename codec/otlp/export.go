package otlp

import (
	"strings"
	"time"
)

// Signal is the kind of records in an export.
type Signal uint8

// The signals of OTLP.
const (
	Logs Signal = iota
	Traces
	Metrics // accepted without being read
)

// SignalOf returns the signal that is posted to a path, such as /v1/logs.
func SignalOf(path string) (Signal, bool) {
	switch path {
	case "/v1/logs":
		return Logs, true
	case "/v1/traces":
		return Traces, true
	case "/v1/metrics":
		return Metrics, true
	}
	return 0, false
}

// String returns the last segment of the signal's path.
func (s Signal) String() string { return [...]string{"logs", "traces", "metrics"}[s] }

// Encoding is the format of an export and of its response.
type Encoding uint8

// The encodings of OTLP/HTTP.
const (
	Protobuf Encoding = iota
	JSON
)

// EncodingOf returns the encoding that a Content-Type header names.
func EncodingOf(contentType string) (Encoding, bool) {
	media, _, _ := strings.Cut(contentType, ";")
	for _, e := range [...]Encoding{Protobuf, JSON} {
		if strings.EqualFold(strings.TrimSpace(media), e.ContentType()) {
			return e, true
		}
	}
	return 0, false
}

// ContentType returns the encoding's media type.
func (e Encoding) ContentType() string {
	if e == JSON {
		return "application/json"
	}
	return "application/x-protobuf"
}

// Result is what an export means. Each record counts as mapped, dropped or
// rejected.
type Result struct {
	// Events are in the order in which to number them. One record can become
	// two events.
	Events []Event
	// Requests are Codex's attempts to reach its model, oldest first. They are
	// no events, and their records count as dropped.
	Requests []Request

	Mapped   int    // records that became events
	Dropped  int    // records of no interest
	Rejected int    // records that are malformed or over a limit
	Message  string // why the first was rejected; never quotes the export

	Seen Seen // complete only if no record is mapped
}

// Request is the outcome of one attempt to reach a model.
type Request struct {
	Agent   string
	Session string
	Time    time.Time
	Failed  bool
	Status  int // of HTTP; 0 if there was no response, or if a stream broke
}
