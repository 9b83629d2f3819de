package otlp

import (
	"math"
	"net/url"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	commonpb "go.opentelemetry.io/proto/otlp/common/v1"
)

const (
	maxNameBytes  = 128 // of a copied attribute (R1207)
	maxOwnerBytes = 64  // of a project or person, as in the adapter
	maxCount      = 1<<53 - 1
	absent        = -1 // a number that a record does not have
)

// attributes are those of a record or resource that have a scalar value. A
// method with several keys reads the first that has a usable value.
type attributes []*commonpb.KeyValue

// textOf spells a scalar. Tools send one attribute now as a number or boolean
// and now as a string, so all are read through their text.
func textOf(v *commonpb.AnyValue) string {
	switch v := v.GetValue().(type) {
	case *commonpb.AnyValue_StringValue:
		return v.StringValue
	case *commonpb.AnyValue_BoolValue:
		return strconv.FormatBool(v.BoolValue)
	case *commonpb.AnyValue_IntValue:
		return strconv.FormatInt(v.IntValue, 10)
	case *commonpb.AnyValue_DoubleValue:
		return strconv.FormatFloat(v.DoubleValue, 'f', -1, 64)
	}
	return ""
}

// text returns a value as it was sent, for comparing and never for copying.
func (a attributes) text(keys ...string) string {
	for _, key := range keys {
		for _, kv := range a {
			if key != "" && kv.Key == key {
				if text := textOf(kv.Value); text != "" {
					return text
				}
			}
		}
	}
	return ""
}

// name returns a value that is fit for an event.
func (a attributes) name(keys ...string) string { return printable(a.text(keys...), maxNameBytes) }

// session returns a session's id. One that is not fit for an event is replaced
// by its digest, because cutting it could merge two sessions.
func (a attributes) session(keys ...string) string {
	id := a.text(keys...)
	if printable(id, maxNameBytes) != id {
		return digest(id)
	}
	return id
}

// errorType returns the class of an error, or fallback. Some programs put the
// message there, so only what looks like an identifier is taken.
func (a attributes) errorType(key, fallback string) string {
	text := a.text(key)
	foreign := func(r rune) bool {
		return r >= utf8.RuneSelf || (!unicode.IsLetter(r) && !unicode.IsDigit(r) && !strings.ContainsRune("_.:-", r))
	}
	if text == "" || len(text) > maxOwnerBytes || strings.ContainsFunc(text, foreign) {
		return fallback
	}
	return text
}

// number returns a value from 0 to maxCount, or absent.
func (a attributes) number(keys ...string) float64 {
	for _, key := range keys {
		if text := a.text(key); text != "" {
			if n, err := strconv.ParseFloat(text, 64); err == nil && n >= 0 && n <= maxCount {
				return math.Abs(n) // not -0
			}
		}
	}
	return absent
}

// count is number, rounded.
func (a attributes) count(keys ...string) int64 { return int64(math.Round(a.number(keys...))) }

// sum adds the counts of all keys. It is absent if all are.
func (a attributes) sum(keys []string) int64 {
	total := int64(absent)
	for _, key := range keys {
		if n := a.count(key); n != absent {
			total = min(max(total, 0)+n, maxCount)
		}
	}
	return total
}

// printable returns a copy of the first maxBytes of text, without what a
// terminal would not show.
func printable(text string, maxBytes int) string {
	text = strings.ToValidUTF8(text[:min(len(text), maxBytes)], "")
	return strings.Clone(strings.TrimSpace(strings.Map(func(r rune) rune {
		if !unicode.IsPrint(r) {
			return -1
		}
		return r
	}, text)))
}

// origin is what a resource says about its records (R1208).
type origin struct {
	service, session      string
	project, host, person string
	tool                  *tool // that has this service's name, if any
}

var noOrigin = new(origin)

func originOf(a attributes) *origin {
	if len(a) == 0 {
		return noOrigin
	}
	o := &origin{
		service: a.name("service.name"),
		session: a.session("session.id"),
		project: printable(a.text("sluice.project", "vcs.repository.name", "service.namespace"), maxOwnerBytes),
		host:    a.name("host.name"),
	}
	for _, key := range [...]string{"sluice.person", "user.name", "enduser.id", "process.owner"} {
		if name := a.text(key); name != "" && !strings.Contains(name, "@") {
			o.person = printable(name, maxOwnerBytes)
			break
		}
	}
	for _, t := range tools {
		if t.service != "" && t.service == o.service {
			o.tool = t
		}
	}
	return o
}

// event returns an event with the members that follow from its origin.
func (o *origin) event(agent, session string) Event {
	escape := func(s string) string { return strings.ReplaceAll(url.QueryEscape(s), "+", "%20") }
	return Event{
		Agent: agent, Session: session, Source: "aep://" + escape(o.host) + "/agent/" + escape(agent),
		Project: o.project, Host: o.host, Person: o.person,
	}
}
