package publish

import (
	"encoding/json"
	"fmt"
	"net/http"

	"github.com/sluice-relay/sluice/internal/client"
)

// verdict classifies the HTTP response to a batch.
type verdict uint8

const (
	taken    verdict = iota // every line was accepted
	refused                 // one line was refused, so none was accepted (R71)
	unclear                 // an unspecified line was refused
	tooMuch                 // too many lines or bytes
	tooSlow                 // no response came in time, so fewer lines are tried
	reported                // every line was accepted except the listed failures
)

// answer is the parsed HTTP response to a batch.
type answer struct {
	verdict  verdict
	line     int            // refused: counted from 0 among the lines of the request (R72)
	maxLines int            // tooMuch: the relay's limit, 0 if not stated
	maxBytes int64          // tooMuch: likewise
	failures map[int]string // reported: the reasons, by line as above
	reason   string
}

// refusalBody is the body of a refusal (R70, R73).
type refusalBody struct {
	Error    string `json:"error"`
	Line     *int   `json:"line"`
	Detail   string `json:"detail"`
	Max      int    `json:"max"`
	MaxBytes int64  `json:"max_bytes"`
}

// judge parses the response to a request of n lines. body is borrowed. A
// response that is not about the lines yields a *client.Busy or a
// *client.Refusal.
func judge(res *http.Response, body []byte, n int, advice client.Advice) (answer, error) {
	var b refusalBody
	if json.Unmarshal(body, &b) != nil {
		b = refusalBody{}
	}
	switch status := res.StatusCode; {
	case status == http.StatusAccepted:
		return answer{verdict: taken}, nil
	case status == http.StatusMultiStatus:
		return judgeReport(body, n)
	case status == http.StatusBadRequest && (b.Error == "invalid-event" || b.Error == "invalid-json"),
		status == http.StatusForbidden && b.Error == "control-requires-duplex",
		status == http.StatusForbidden && b.Error == "unauthorized" && b.Line != nil:
		a := answer{verdict: unclear, reason: refusalText(b)}
		if n == 1 {
			a.verdict = refused
		} else if b.Line != nil && *b.Line >= 0 && *b.Line < n {
			a.verdict, a.line = refused, *b.Line
		}
		return a, nil
	case status == http.StatusRequestEntityTooLarge:
		return answer{verdict: tooMuch, reason: tooMuchText(b), maxLines: max(b.Max, 0), maxBytes: max(b.MaxBytes, 0)}, nil
	}
	return answer{}, client.AnswerError(res, body, advice)
}

func refusalText(b refusalBody) string {
	if b.Error == "control-requires-duplex" {
		return "commands need a WebSocket: use --ws or sluice control"
	}
	return client.Clean(client.Join(b.Error, b.Detail))
}

func tooMuchText(b refusalBody) string {
	if b.Detail != "" {
		return client.Clean(b.Detail)
	}
	if b.MaxBytes > 0 {
		return fmt.Sprintf("larger than the relay takes, %d bytes", b.MaxBytes)
	}
	return "larger than the relay takes"
}
