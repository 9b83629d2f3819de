package forward

import (
	"cmp"
	"encoding/base64"
	"encoding/json"
	"net/http"
	"strings"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/internal/client"
	"github.com/sluice-relay/sluice/internal/client/render"
	"github.com/sluice-relay/sluice/internal/lib/termsafe"
)

// The event types of the ready-made filters.
const (
	QuestionType = "attention.requested"
	FailureType  = "run.failed"
)

// These keep a message below 4,096 bytes, above which ntfy makes it an
// attachment.
const (
	maxNameBytes    = 120
	maxSummaryBytes = 2500
)

// format returns the body for an event whose JSON is text, and sets its headers.
type format func(h http.Header, e *render.Event, text []byte) []byte

var (
	formats     = map[string]format{"json": formatJSON, "slack": formatSlack, "ntfy": formatNtfy}
	hostFormats = map[string]string{"hooks.slack.com": "slack", "ntfy.sh": "ntfy"}
	headlines   = map[string]string{QuestionType: "a question waits", FailureType: "a run failed"}
)

func formatJSON(h http.Header, _ *render.Event, text []byte) []byte {
	h.Set("Content-Type", "application/json")
	return text
}

// slackEscaper escapes the characters that form Slack's mentions and links.
var slackEscaper = strings.NewReplacer("&", "&amp;", "<", "&lt;", ">", "&gt;")

func formatSlack(h http.Header, e *render.Event, _ []byte) []byte {
	title, message := describe(e)
	body, _ := json.Marshal(map[string]any{ // strings and booleans cannot fail
		"text":   slackEscaper.Replace(title + "\n" + message),
		"mrkdwn": false, "link_names": false, "unfurl_links": false, "unfurl_media": false,
	})
	return formatJSON(h, e, body)
}

func formatNtfy(h http.Header, e *render.Event, _ []byte) []byte {
	title, message := describe(e)
	// ntfy decodes RFC 2047, so a title that only looks encoded is encoded too.
	if strings.Contains(title, "=?") || strings.ContainsFunc(title, func(r rune) bool { return r > '~' }) {
		title = "=?UTF-8?B?" + base64.StdEncoding.EncodeToString([]byte(title)) + "?="
	}
	h.Set("Content-Type", "text/plain; charset=utf-8")
	h.Set("X-Title", title)
	if headlines[e.Type] != "" || e.Severity >= aep.SeverityError {
		h.Set("X-Priority", "high")
	}
	return []byte(message)
}

// describe returns a notification's title and message as plain text.
func describe(e *render.Event) (title, message string) {
	kind := oneLine(e.Type, maxNameBytes)
	message = cmp.Or(oneLine(e.Summary(), maxSummaryBytes), kind)
	if e.Session != "" {
		message += "\nsession: " + oneLine(e.Session, maxNameBytes)
	}
	message += "\ntime: " + oneLine(e.TimeText, maxNameBytes)
	return client.Join(oneLine(e.Agent, maxNameBytes), cmp.Or(headlines[e.Type], kind)), message
}

func oneLine(text string, maxBytes int) string {
	return termsafe.Replace(termsafe.Truncate(text, maxBytes, "..."), ' ')
}
