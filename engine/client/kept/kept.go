package kept

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"net/http"
	"net/url"
	"time"
	"unicode/utf8"

	"github.com/sluice-relay/sluice/engine/client/transport"
)

// Values of [Result.State] that [Ask] returns.
const (
	Open      = "open"
	Answered  = "answered" // this call has the answer
	Taken     = "taken"    // another call has it
	Differs   = "differs"
	Void      = "void"
	Expired   = "expired"
	Withdrawn = "withdrawn"
)

const (
	// longestPoll is the most that a relay holds a request.
	longestPoll = 25 * time.Second
	// pollPace spaces the polls of a relay that has ended maxQuickPolls in a row sooner.
	pollPace      = 250 * time.Millisecond
	maxQuickPolls = 4
)

// Question is a call of [Ask]. Only the first call for a key decides Agent, Capture,
// Attributes and Timeout. Another From hands the question over.
type Question struct {
	Session    string         `json:"session"`
	Key        string         `json:"key"`
	Agent      string         `json:"agent"`
	Data       any            `json:"data"` // without expires_at, for and respond_via
	Capture    string         `json:"capture"`
	Attributes map[string]any `json:"attributes,omitempty"`
	From       []string       `json:"from,omitempty"`
	Repeatable bool           `json:"repeatable,omitempty"`
	Binding    string         `json:"binding,omitempty"` // must be the first call's too, and is never published
	Timeout    time.Duration  `json:"-"`                 // 0 leaves it to the relay
	NoWait     bool           `json:"-"`
	// OnOpen, unless nil, is called once if the call begins to wait.
	OnOpen func(Result) `json:"-"`
}

// Result is what the relay says about a question.
type Result struct {
	State     string    `json:"state"`
	Session   string    `json:"session"` // the question's own
	ExpiresAt time.Time `json:"expires_at"`
	Answer    struct {
		Option string          `json:"option"`
		Text   string          `json:"text"`
		Values json.RawMessage `json:"values"`
	} `json:"answer"`
	By string `json:"by"`
}

// isWhole reports whether it has a state, and an answer if that state promises one.
func (r Result) isWhole() bool {
	return r.State != "" && (r.State != Answered || r.Answer.Option != "" || r.Answer.Text != "")
}

// Meaning says why a call with this result has no answer.
func (r Result) Meaning() string {
	switch r.State {
	case Open:
		return "the question has no answer yet"
	case Taken:
		return "another call has taken the answer; to ask again, use a new key"
	case Differs:
		return "the key belongs to another question, or its answer is from somebody whom this call does not name"
	case Void:
		return "the answer is void, because a backup was restored or its session was deleted; use a new key"
	case Expired:
		return "the question has expired; to ask again, use a new key"
	case Withdrawn:
		return "the question was withdrawn; to ask again, use a new key"
	}
	return "the question has the unknown state " + r.State
}

// CheckKey refuses an empty key, and one that JSON would turn into another.
func CheckKey(key string) error {
	if key == "" || !utf8.ValidString(key) {
		return errors.New("a key must be UTF-8, and not empty")
	}
	return nil
}

// Ask creates or finds the question, and returns once it is no longer open, or at once
// with NoWait. It bears an outage for as long as patience. Once the relay has the question,
// it also bears one until the expiry. It waits while the relay holds an answer back.
// Its errors are those of [Withdraw].
func Ask(ctx context.Context, link Link, q Question, patience time.Duration) (Result, error) {
	request := struct {
		Question
		TimeoutMillis int64  `json:"timeout_ms,omitempty"`
		Taker         string `json:"taker"`
		WaitMillis    int64  `json:"wait_ms"`
	}{Question: q, TimeoutMillis: q.Timeout.Milliseconds(), Taker: rand.Text()}
	if q.Timeout%time.Millisecond != 0 {
		request.TimeoutMillis++
	}
	c := call{link: link, patience: patience, method: http.MethodPost, waits: !q.NoWait}
	for quickPolls := 0; ; {
		request.WaitMillis = c.wait.Milliseconds()
		var body bytes.Buffer
		encoder := json.NewEncoder(&body)
		encoder.SetEscapeHTML(false) // the relay limits the bytes
		if err := encoder.Encode(request); err != nil {
			return Result{}, err
		}
		c.body = body.Bytes()
		begun := time.Now()
		result, err := c.do(ctx)
		if errors.Is(err, errHeld) {
			continue
		}
		if err != nil || result.State != Open || q.NoWait {
			return result, err
		}
		if c.wait == 0 && q.OnOpen != nil {
			q.OnOpen(result)
		}
		// The first request does not wait, so that the expiry is known before an outage.
		c.wait = longestPoll
		c.expiry = result.ExpiresAt
		quickPolls++
		if time.Since(begun) >= pollPace {
			quickPolls = 0
		}
		if quickPolls > maxQuickPolls {
			_ = transport.Pause(ctx, pollPace) // the next request notices the context's end
		}
	}
}

// Withdraw ends a question that has not been taken, and returns its state afterwards.
// It fails with the context's error, [ErrUnsupported], an [*Outage], or what the link
// has given up with.
func Withdraw(ctx context.Context, link Link, session, key string, patience time.Duration) (Result, error) {
	c := call{link: link, patience: patience, method: http.MethodDelete, query: url.Values{"session": {session}, "key": {key}}}
	return c.do(ctx)
}
