package publish

import (
	"errors"
	"net/http"
	"reflect"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/engine/client/transport"
	"github.com/sluice-relay/sluice/internal/client"
)

// R70 to R73: what each answer means for a batch.
func TestJudge(t *testing.T) {
	for _, c := range []struct {
		name   string
		status int
		body   string
		n      int
		want   answer
		reason string // a part of it
	}{
		{"R77", 202, "", 5, answer{verdict: taken}, ""},
		{"check 8", 400, `{"error":"invalid-event","line":3,"detail":"no id"}`, 5, answer{verdict: refused, line: 3}, "invalid-event: no id"},
		{"check 7", 400, `{"error":"invalid-json","line":0,"detail":"eof"}`, 5, answer{verdict: refused}, "invalid-json: eof"},
		{"R73 without a line", 400, `{"error":"invalid-json","detail":"not UTF-8"}`, 5, answer{verdict: unclear}, "not UTF-8"},
		{"R73 one line", 400, `{"error":"invalid-json","detail":"not UTF-8"}`, 1, answer{verdict: refused}, "not UTF-8"},
		{"a line beyond the request", 400, `{"error":"invalid-event","line":5}`, 5, answer{verdict: unclear}, "invalid-event"},
		{"a negative line", 400, `{"error":"invalid-event","line":-1}`, 5, answer{verdict: unclear}, "invalid-event"},
		{"check 9", 403, `{"error":"control-requires-duplex","line":2,"detail":"x"}`, 5, answer{verdict: refused, line: 2}, "--ws"},
		{"hostile detail", 400, `{"error":"invalid-event","line":0,"detail":"\u001b[2J\u202e"}`, 1, answer{verdict: refused}, `\x1b[2J\u202e`},
		{"check 4", 413, `{"error":"payload-too-large","max_bytes":100}`, 5, answer{verdict: tooMuch, maxBytes: 100}, "100 bytes"},
		{"the relay's reason", 413, `{"max_bytes":100,"detail":"over 100 (AEP_MAX_BODY)"}`, 1, answer{verdict: tooMuch, maxBytes: 100}, "(AEP_MAX_BODY)"},
		{"check 6", 413, `{"error":"too-many-events","max":3,"count":5}`, 5, answer{verdict: tooMuch, maxLines: 3}, ""},
		{"413 of a proxy", 413, `<html>`, 5, answer{verdict: tooMuch}, ""},
	} {
		got, err := judge(&http.Response{StatusCode: c.status}, []byte(c.body), c.n, nil)
		if err != nil {
			t.Errorf("%s: %v", c.name, err)
		}
		if !strings.Contains(got.reason, c.reason) || strings.ContainsAny(got.reason, "\x1b\n") {
			t.Errorf("%s: reason %q, want %q in it", c.name, got.reason, c.reason)
		}
		got.reason = ""
		if !reflect.DeepEqual(got, c.want) {
			t.Errorf("%s: got %+v, want %+v", c.name, got, c.want)
		}
	}
}

// An answer that is not about the lines is retried, or ends the run.
func TestOtherAnswers(t *testing.T) {
	f := func(status int, body string, final bool, want string) {
		t.Helper()
		_, err := judge(&http.Response{StatusCode: status}, []byte(body), 5, new(client.Relay).AEPAdvice())
		if err = attemptError(err); err == nil || errors.Is(err, ErrFinal) != final || !strings.Contains(err.Error(), want) {
			t.Errorf("%d %s: %v, want %q", status, body, err, want)
		}
	}
	f(408, "", false, "408")
	f(429, "too many events\n", false, "(too many events)")
	f(502, "<html>", false, "502")
	f(200, "hello", true, "is this a relay?")
	f(308, "", true, "redirected")
	f(400, "what?", true, "what?")
	f(401, "", true, "AEP_TOKEN")
	f(403, "set AEP_ORIGINS", true, "AEP_ORIGINS")
	f(404, "", true, "relay at this address")
	f(415, "", true, "415")
	f(426, `{"versions":["0.2"]}`, true, "AEP 0.1")
}

func FuzzJudge(f *testing.F) {
	f.Add(400, []byte(`{"error":"invalid-event","line":3,"detail":"x"}`), "5", 4)
	f.Add(207, []byte(`{"results":[{"line":0,"status":202},{"line":1,"error":"x"}]}`), "", 2)
	f.Add(413, []byte(`{"error":"too-many-events","max":-3}`), "", 4)
	f.Fuzz(func(t *testing.T, status int, body []byte, after string, n int) {
		n = max(n, 1)
		a, err := judge(&http.Response{StatusCode: status, Header: http.Header{"Retry-After": {after}}}, body, n, nil)
		wait := client.AskedWait(err)
		if a.line < 0 || a.line >= n || wait < 0 || wait > client.MaxRetryAfter || a.maxLines < 0 || a.maxBytes < 0 {
			t.Errorf("%+v of %d lines", a, n)
		}
		for line := range a.failures {
			if line < 0 || line >= n {
				t.Errorf("failure in line %d of %d", line, n)
			}
		}
		if client.Clean(a.reason) != strings.TrimSpace(a.reason) && len(a.reason) <= client.MaxCleanBytes {
			t.Errorf("reason %q", a.reason)
		}
	})
}

// The wait doubles up to its bound, and half of it is drawn.
func TestJitter(t *testing.T) {
	for tries := range 100 {
		full := min(firstWait<<min(tries, 10), maxWait)
		for range 20 {
			if d := client.Jitter(tries, firstWait, maxWait); d < full/2 || d > full {
				t.Errorf("try %d waits %v, want %v to %v", tries, d, full/2, full)
			}
		}
	}
}

// Claims are bounded in number and bytes, the oldest goes first.
func TestClaims(t *testing.T) {
	c := new(claims)
	c.add("a", []byte("first"))
	c.add("b", []byte("second"))
	c.add("a", []byte("third"))
	c.add("b2", make([]byte, maxClaimText+1))
	b := c.batch()
	if len(b.lines) != 2 || string(b.text(0)) != "second" || string(b.text(1)) != "third" {
		t.Errorf("got %q", b.body)
	}
	for i := range 2 * maxClaims {
		c.add(string(rune(0x4e00+i)), make([]byte, maxClaimText))
	}
	if c.last.Len() > maxClaims || c.bytes > maxClaimBytes || c.bytes != c.last.Len()*maxClaimText {
		t.Errorf("%d claims of %d bytes", c.last.Len(), c.bytes)
	}
}

func TestEvictedSessionsKeepTheirNamesUnlessTheyHaveEnded(t *testing.T) {
	c := new(claims)
	started := []byte(`{"type":"run.started"}`)
	fill := func(count int, text []byte) {
		for i := range count {
			c.add(string(rune(0x4e00+i)), text)
		}
	}
	c.add("open", started)
	c.add("back", started)
	fill(2*maxClaims, []byte(`{"type":"session.ended"}`))
	c.add("back", started)
	if got := c.evicted.all(); !reflect.DeepEqual(got, []string{"open"}) {
		t.Errorf("got %q", got)
	}
	fill(10_000, started)
	if got, want := len(c.evicted.all()), transport.MaxClaimBytes/len(`"一",`); got != want {
		t.Errorf("%d names are kept, want %d", got, want)
	}
}
