package forward

import (
	"bytes"
	"cmp"
	"encoding/json"
	"regexp"
	"strconv"
	"strings"

	"github.com/sluice-relay/sluice/internal/client"
)

// reply is what the body of a webhook's answer says.
type reply struct {
	reason string // neither concealed nor escaped; "" for a web page
	failed bool   // it reports a failure, whatever the status is
	// doubtful says that it only looks like a failure.
	doubtful bool
}

// failureWords matches plain text that reports a failure.
var failureWords = regexp.MustCompile(`(?i)^(error|failed|failure)\b|\bdelivery failed\b`)

// readReply reads the answer to a message in the named format. A webhook for json
// is anybody's program, and may answer with what it has stored. So only an explicit
// refusal is a failure there (R1551).
func readReply(format string, body []byte) reply {
	body = bytes.TrimSpace(body)
	var object map[string]any
	var r reply
	if json.Unmarshal(body, &object) == nil && object != nil {
		r = readObject(object)
	} else {
		r = readText(format, string(body))
	}
	if format == "json" && !refuses(object) {
		r.doubtful = r.failed
		r.failed = false
	}
	return r
}

// refuses reports whether an object says that the request has failed. It may be nil.
func refuses(object map[string]any) bool { return object["ok"] == false || object["success"] == false }

// readText reads a body that is not a JSON object.
func readText(format, text string) reply {
	if strings.HasPrefix(text, "<") { // a login page, or a proxy's error
		return reply{failed: true}
	}
	r := reply{failed: failureWords.MatchString(text)}
	r.reason, _, _ = strings.Cut(text, "\n")
	if format == "slack" && text != "" {
		// Slack and Mattermost confirm with "ok", and Teams with "1".
		r.failed = !strings.EqualFold(strings.Trim(text, `"`), "ok") && text != "1"
	}
	return r
}

// readObject reads the usual members of an error in JSON.
func readObject(object map[string]any) reply {
	text := func(o map[string]any, name string) string { s, _ := o[name].(string); return s }
	nested, _ := object["error"].(map[string]any)
	problem := cmp.Or(text(object, "error"), text(nested, "message"))
	claimsSuccess := object["ok"] == true || object["success"] == true
	r := reply{
		reason: client.Join(problem, cmp.Or(text(object, "message"), text(object, "description"), text(object, "detail"))),
		failed: refuses(object) || (problem != "" && !claimsSuccess),
	}
	if code, ok := object["code"].(float64); ok && r.reason != "" {
		r.reason += "; code " + strconv.FormatFloat(code, 'f', -1, 64)
	}
	return r
}

// passing matches a failure that is likely to pass.
var passing = regexp.MustCompile(`(?i)\b(408|429|5\d\d)\b|rate.?limit|too many|throttl|time.?out|timed out|try again|unavailable`)

// outcome classifies a failure that came with a status of 2xx.
func (r reply) outcome() outcome {
	if passing.MatchString(r.reason) {
		return temporary
	}
	return badEvent
}
