package aeptest

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/internal/aep/entry"
	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

// Notice is an event of severity notice whose text has about size bytes more
// than an empty one.
func Notice(seq, size int) string {
	return relaytest.Padded("s", uint64(seq), "notice", size).JSON()
}

// WithoutPadding returns a text without the padding of relaytest.Padded. Decoding megabytes
// of it would take most of a test's time. Damaged padding stays, for the decoder to find.
func WithoutPadding(text string) string {
	const opening = `"pad":"`
	before, rest, _ := strings.Cut(text, opening)
	padding, after, found := strings.Cut(rest, `"`)
	if !found || strings.Count(padding, "x") != len(padding) {
		return text
	}
	return before + opening + `"` + after
}

// Routine returns the event of session s with the id e<seq>.
func Routine(seq uint64) string {
	return relaytest.Event{ID: fmt.Sprint("e", seq), Session: "s", Seq: seq}.JSON()
}

// Typed returns an event of the session s with the id e<seq>. members is empty, or
// further JSON members, each after a comma.
func Typed(seq int, typ, members string) string {
	return fmt.Sprintf(`{"aep":"0.1","id":"e%d","type":%q,"time":"t","source":"x","agent":"a","session":"s","seq":%[1]d%[3]s}`,
		seq, typ, members)
}

// OfSession moves an event of the session s to another session.
func OfSession(name, text string) string {
	return strings.Replace(text, `"session":"s"`, fmt.Sprintf(`"session":%q`, name), 1)
}

// UsageEvent is Typed with input tokens, one output token and a cost in USD.
func UsageEvent(seq int, typ, members string, tokens int, cost string) string {
	return Typed(seq, typ, fmt.Sprintf(`%s,"data":{"gen_ai.usage.input_tokens":%d,"gen_ai.usage.output_tokens":1,`+
		`"cost":{"total":%s,"currency":"USD"}}`, members, tokens, cost))
}

// SentBy returns an event or command of an agent. Its id is its type.
func SentBy(agent, session, typ string) string {
	seq := `,"seq":1`
	if typ == "control.pause" || typ == "control.resume" {
		seq = ""
	}
	return fmt.Sprintf(`{"aep":"0.1","id":%[3]q,"type":%[3]q,"time":"2026-01-01T00:00:00Z",`+
		`"source":"aep://%[1]s","agent":%[1]q,"session":%[2]q,"cause":"c"%[4]s}`, agent, session, typ, seq)
}

// StartOf returns the session.started of an agent's session.
func StartOf(agent, session string) string { return SentBy(agent, session, "session.started") }

// PauseOf returns an agent's control.pause for a session.
func PauseOf(agent, session string) string { return SentBy(agent, session, "control.pause") }

// ResumeOf returns a control.resume for a session.
func ResumeOf(session string) string { return SentBy("x", session, "control.resume") }

// Reported returns an event of session s.otel that happened some seconds after a start.
func Reported(id string, seq int, typ string, seconds float64, members string) string {
	at := time.Unix(1_700_000_000, int64(seconds*1e9)).UTC().Format(time.RFC3339Nano)
	return fmt.Sprintf(`{"aep":"0.1","id":%q,"type":%q,"time":%q,"source":"x","agent":"a","session":"s.otel","seq":%d%s}`, id, typ, at, seq, members)
}

// ReportedTokens returns a report of input tokens in the session s.otel.
func ReportedTokens(id string, seq, tokens int) string {
	return Reported(id, seq, aep.TypeUsage, 0, fmt.Sprintf(`,"data":{"gen_ai.usage.input_tokens":%d}`, tokens))
}

// Parsed returns the event of a text, as the history would read it.
func Parsed(t testing.TB, text string) *aep.Event {
	t.Helper()
	ev, err := entry.ParseRecord(new(aep.Scanner), &history.Record{Text: []byte(text)})
	if err != nil {
		t.Fatal(err)
	}
	return ev
}
