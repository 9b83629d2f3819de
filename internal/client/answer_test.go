package client

import (
	"net/http"
	"strings"
	"testing"
	"time"
)

func TestAnswerErrorShowsTheReason(t *testing.T) {
	f := func(status int, body, want string) {
		t.Helper()
		resp := &http.Response{StatusCode: status, Header: http.Header{"Retry-After": {"7"}, "Location": {"/new"}}}
		err := AnswerError(resp, []byte(body), Advice{404: "look elsewhere"})
		final := strings.HasPrefix(want, "refuses")
		if err.Error() != "the relay "+want || Refused(err) != final || (AskedWait(err) == 7*time.Second) == final {
			t.Errorf("%d %s: %#v, want %s", status, body, err, want)
		}
	}
	f(429, "more than 5 connections (X)\n", "answers 429 Too Many Requests (more than 5 connections (X))")
	f(502, "<html>", "answers 502 Bad Gateway")
	f(503, `{"error":{"code":"full","message":"why"}}`, "answers 503 Service Unavailable (full: why)")
	f(400, `{"error":"Bad","message":"why"}`, "refuses with 400 Bad Request: Bad: why")
	f(400, `{"error":"bad","line":3,"detail":"why"}`, "refuses with 400 Bad Request: bad: why")
	f(400, `{"other":1}`, `refuses with 400 Bad Request`)
	f(404, "no\x1b[2J\nmore", `refuses with 404 Not Found: no\x1b[2J: look elsewhere`)
	f(308, "", "refuses with 308 Permanent Redirect: redirected to /new, which is not followed")
}

func FuzzAnswerError(f *testing.F) {
	f.Add(400, []byte(`{"error":{"code":"a","message":"\u001b"}}`))
	f.Add(503, []byte("busy\r\n"))
	f.Fuzz(func(t *testing.T, status int, body []byte) {
		text := AnswerError(&http.Response{StatusCode: status}, body, nil).Error()
		if strings.ContainsAny(text, "\x1b\r\n\u009b") || len(text) > 10*MaxCleanBytes {
			t.Errorf("%q", text)
		}
	})
}

func TestClean(t *testing.T) {
	long := strings.Repeat("x", MaxCleanBytes-1)
	for text, want := range map[string]string{
		" plain ärger 世界\n":   "plain ärger 世界",
		"\x1b[31m\r\n\t\x7f":  `\x1b[31m\r\n\t\x7f`,
		"a\u202eb\u009b\xffc": `a\u202eb\x9b\xffc`,
		long + "ä":            long + "...",
	} {
		if got := Clean(text); got != want {
			t.Errorf("Clean(%q) = %q, want %q", text, got, want)
		}
	}
}
