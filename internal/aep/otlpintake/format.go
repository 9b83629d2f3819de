package otlpintake

import (
	"time"

	"github.com/sluice-relay/sluice/codec/http1"
	"github.com/sluice-relay/sluice/codec/otlp"
)

// Format is the encoding of a request, and so of its response.
type Format struct{ Encoding otlp.Encoding }

// FormatOf returns the format that a request's Content-Type names. For an unknown type it
// returns false with JSON, because a person is likely to read that refusal.
func FormatOf(h *http1.Head) (_ Format, ok bool) {
	encoding, ok := otlp.EncodingOf(string(h.Header("Content-Type")))
	if !ok {
		encoding = otlp.JSON
	}
	return Format{encoding}, ok
}

// Response returns a response with a body in the format.
func (f Format) Response(status int, body []byte) http1.Response {
	return http1.Response{Status: status, Fields: []http1.Field{{Name: "Content-Type", Value: f.Encoding.ContentType()}}, Body: body}
}

// Refusal implements serve.Refusal. When the HTTP layer itself refuses a request, as for a
// timeout, this gives the response the body that exporters expect (R1222).
func (f Format) Refusal(status int, reason string) http1.Response {
	if status == 408 { // which exporters do not retry
		status = 503
	}
	return f.RefusalFor(&Refusal{Status: status, Reason: reason})
}

// RefusalFor returns the response to a refused export.
func (f Format) RefusalFor(r *Refusal) http1.Response {
	res := f.Response(r.Status, otlp.AppendStatus(nil, f.Encoding, r.Status, r.Reason))
	switch r.Status {
	case 401:
		res.Fields = append(res.Fields, http1.Field{Name: "WWW-Authenticate", Value: "Bearer"})
	case 405:
		res.Fields = append(res.Fields, http1.Field{Name: "Allow", Value: "POST"})
	case 429, 503:
		res.Fields = append(res.Fields, http1.RetryAfter(max(r.RetryAfter, time.Second)))
	}
	return res
}
