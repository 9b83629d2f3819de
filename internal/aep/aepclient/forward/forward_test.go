package forward

import (
	"context"
	"encoding/json"
	"io"
	"mime"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/sluice-relay/sluice/internal/client/render"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

const secret = "secret_topic"

var question = relaytest.Event{ID: "q", Session: "s", Type: QuestionType}.JSON()

// rig is a sender with a simulated clock.
type rig struct {
	sender
	elapsed time.Duration
	log     string
}

func newRig(t *testing.T, handler http.HandlerFunc) *rig {
	server := httptest.NewServer(handler)
	t.Cleanup(server.Close)
	hook, err := NewWebhook("http://user:password@"+server.Listener.Addr().String()+"/"+secret, "", "", nil)
	if err != nil {
		t.Fatal(err)
	}
	r := &rig{}
	r.Options = Options{Webhook: hook, RetryFor: time.Hour, Log: func(line string) { r.log += line + "\n" }}
	r.ctx, r.Follow.State = t.Context(), filepath.Join(t.TempDir(), "state")
	r.waiting.path = r.Follow.State + waitingSuffix
	r.now = func() time.Time { return time.Unix(0, 0).Add(r.elapsed) }
	r.pause = func(_ context.Context, d time.Duration) error { r.elapsed += d; return nil }
	return r
}

// answers replies with each status in turn, and then repeats the last one.
func answers(statuses ...int) http.HandlerFunc {
	var count atomic.Int64
	return func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Retry-After", "600")
		w.Header().Set("Location", "/"+secret)
		w.WriteHeader(statuses[min(int(count.Add(1)), len(statuses))-1])
		_, _ = io.WriteString(w, secret)
	}
}

func TestAnswers(t *testing.T) {
	f := func(handler http.HandlerFunc, want string, minutes int) {
		t.Helper()
		r := newRig(t, handler)
		if err := r.Event([]byte(question)); err != nil {
			r.log += "fatal: " + err.Error()
		}
		if !strings.Contains(r.log, want) || strings.Contains(r.log, secret) || int(r.elapsed.Minutes()) != minutes {
			t.Errorf("after %v: %q, want %q after %d minutes", r.elapsed, r.log, want, minutes)
		}
		saved, _ := os.ReadFile(r.Follow.State + undeliveredSuffix)
		if (string(saved) == question+"\n") != strings.Contains(want, "saved") {
			t.Errorf("%s: set aside %q", want, saved)
		}
	}
	f(answers(204), `sent attention.requested "q"`, 0)
	f(answers(429, 503, 408, 200), "sent", 30)
	f(answers(500), "retried for 1h (--retry-for); saved", 60)
	f(answers(400, 200), "400 Bad Request (***); saved", 0)
	f(answers(410, 200), "fatal: the webhook answers 410", 0)
	f(answers(307, 200), "fatal: the webhook answers 307", 0)
	f(func(w http.ResponseWriter, r *http.Request) {
		if user, password, _ := r.BasicAuth(); user != "user" || password != "password" {
			w.WriteHeader(http.StatusUnauthorized)
		}
	}, "sent", 0)
	f(func(w http.ResponseWriter, r *http.Request) { // not HTTP, and the error quotes the path
		conn, _, _ := http.NewResponseController(w).Hijack()
		_, _ = io.WriteString(conn, r.RequestURI+"\r\n")
		_ = conn.Close()
	}, "saved", 60)
}

// Covers R1551.
func TestOwnWebhookMayAnswerAnything(t *testing.T) {
	f := func(body string, sent, warns bool) {
		t.Helper()
		r := newRig(t, func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(http.StatusCreated)
			_, _ = io.WriteString(w, body)
		})
		err := r.Event([]byte(question))
		if err != nil || r.elapsed > 0 || r.incomplete == sent || strings.Contains(r.log, "warning: ") != warns || strings.Contains(r.log, secret) {
			t.Errorf("%s: after %v: %q, %v", body, r.elapsed, r.log, err)
		}
	}
	for _, body := range []string{`{"id":7,"error":"request timed out"}`, `{"error":{"message":"a"}}`, "Failure recorded in " + secret, "<html>"} {
		f(body, true, true)
	}
	for _, body := range []string{"", "thanks", `{"id":7}`, `{"ok":true,"error":"a"}`, `{"data":{"ok":false}}`} {
		f(body, true, false)
	}
	f(`{"ok":false}`, false, false)
	f(`{"success":false,"error":"no such run"}`, false, false)
}

func TestRateLimit(t *testing.T) {
	r := newRig(t, answers(200, 503, 200))
	r.Interval = time.Hour
	r.RetryFor = 24 * time.Hour
	for range 3 {
		if err := r.Event([]byte(question)); err != nil {
			t.Fatal(err)
		}
	}
	if r.elapsed != 3*time.Hour {
		t.Errorf("four requests took %v", r.elapsed)
	}
}

func TestFullUndeliveredFileStops(t *testing.T) {
	r := newRig(t, answers(400))
	if err := r.Event([]byte(question)); err != nil {
		t.Fatal(err)
	}
	if err := os.Truncate(r.Follow.State+undeliveredSuffix, maxUndeliveredBytes+1); err != nil {
		t.Fatal(err)
	}
	if err := r.Event([]byte(question)); err == nil || !strings.HasSuffix(err.Error(), "(fixed limit)") {
		t.Errorf("got %v", err)
	}
}

func TestFormatByHost(t *testing.T) {
	for host, want := range map[string]string{"hooks.slack.com": "slack", "NTFY.sh:443": "ntfy", "discord.com": "discord", "ntfy.sh.example": "json"} {
		if w, err := NewWebhook("https://"+host+"/x", "", "", nil); err != nil || w.Format != want {
			t.Errorf("%s: %v, %v", host, w, err)
		}
	}
}

func FuzzTextStaysText(f *testing.F) {
	for _, text := range []string{"", "<!channel> <@U1> &lt;", "a\r\nX-Email: b", "=?UTF-8?Q?=0A?=", "\xff", strings.Repeat("é", 5000)} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		e := &render.Event{Type: QuestionType, Agent: text, Session: text, TimeText: text, Data: render.Payload{"prompt": text}}
		var slack map[string]any
		err := json.Unmarshal(formatSlack(http.Header{}, e, nil, ""), &slack)
		if shown, _ := slack["text"].(string); err != nil || shown == "" || strings.ContainsAny(shown, "<>") || slack["mrkdwn"] != false {
			t.Errorf("slack: %v, %v", slack, err)
		}
		h := http.Header{}
		if body := formatNtfy(h, e, nil, ""); len(body) >= 4096 || !utf8.Valid(body) {
			t.Errorf("ntfy body: %q", body)
		}
		decoded, err := new(mime.WordDecoder).DecodeHeader(h.Get("X-Title"))
		if err != nil || decoded != title(e) || strings.ContainsAny(decoded, "\r\n") {
			t.Errorf("ntfy title: %q, %v", decoded, err)
		}
	})
}

func TestUndeliveredEventSurvivesAnEarlierPartialWrite(t *testing.T) {
	path := filepath.Join(t.TempDir(), "undelivered")
	const torn, event = `{"id":`, `{"id":"a"}`
	if err := os.WriteFile(path, []byte(torn), 0o600); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		if err := appendUndelivered(path, []byte(event)); err != nil {
			t.Fatal(err)
		}
	}
	want := torn + "\n" + event + "\n" + event + "\n"
	if got, err := os.ReadFile(path); err != nil || string(got) != want {
		t.Errorf("file holds %q (%v), want %q", got, err, want)
	}
}
