package adapter

import (
	"cmp"
	"net/url"
	"os"
	"strings"
	"time"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/codec/approval"
	"github.com/sluice-relay/sluice/internal/adapter/hooks"
	"github.com/sluice-relay/sluice/internal/adapter/outbox"
	"github.com/sluice-relay/sluice/internal/adapter/redact"
)

// Source returns the source of an agent's events, and this machine's name.
func Source(agent string) (source, host string) {
	host, _ = os.Hostname()
	u := url.URL{Scheme: "aep", Host: cmp.Or(host, "localhost"), Path: "/agent/" + agent}
	return u.String(), host
}

// EventOf reduces a draft to its capture level, and reports whether anything is left
// to publish.
func (s Settings) EventOf(d hooks.Draft, agent string, r *redact.Redactor, at time.Time) (outbox.Event, bool) {
	event := outbox.Event{
		ID: d.ID, Type: d.Type, Session: d.Session, Run: d.Run, Cause: d.Cause, Subject: d.Subject,
		Severity: d.Severity, Capture: s.Capture, Time: cmp.Or(d.Time, at), Extra: s.attributes(d.Owner),
	}
	if d.By != "" {
		event.Extra[aep.AttrBy] = d.By
	}
	if d.Reason != "" {
		event.Extra[aep.AttrReason] = d.Reason
	}
	if strings.HasPrefix(d.Type, "attention.") {
		event.Capture = s.AttentionCapture
	}
	hasStopReason := d.Type == "run.cancelled" && d.Data["reason"] != nil // a person's text, as in a denial
	hasRemedy := d.Reason == approval.ReasonDigestMissing                 // for a program that does not know this reason
	if (hasStopReason || hasRemedy) && event.Capture == "metadata" && s.AttentionCapture != "none" {
		event.Capture = s.AttentionCapture
	}
	level, _ := aep.ParseLevel(event.Capture)
	if (d.Type == aep.TypeTitled || d.Type == aep.TypeReplied) && level < aep.LevelRedacted {
		return event, false // it has nothing but content
	}
	content := redact.Event{
		Type: d.Type, Agent: agent, Subject: d.Subject, Data: d.Data, Fields: d.Fields,
		Metadata: d.Metadata, Redacted: d.Redacted, Placeholder: d.Placeholder,
	}
	if data := r.Data(content, level); data != nil {
		event.Data = data
	}
	return event, true
}
