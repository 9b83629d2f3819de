package aepcmd

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/client/cmdline"
	"github.com/sluice-relay/sluice/internal/testrig/fixture"
)

// fails runs a command that must fail, and returns its standard error.
func (r keptRelay) fails(token string, code int, args ...string) string {
	r.t.Helper()
	o := sluice.Run(r.t, nil, []string{"AEP_TOKEN=" + token}, append(args, "--url", r.Addr)...)
	if o.Code != code {
		r.t.Fatalf("%s as %s: exit %d, want %d:\n%s", args, token, o.Code, code, o.Stderr)
	}
	return o.Stderr
}

func (r keptRelay) wantStates(want string) {
	r.t.Helper()
	var got []string
	for _, q := range r.list("ada") {
		got = append(got, q.Key+":"+q.State)
	}
	slices.Sort(got)
	if strings.Join(got, " ") != want {
		r.t.Fatalf("the questions are %v, want %s", got, want)
	}
}

func TestRespondFindsAKeptQuestionByItsAskingSession(t *testing.T) {
	for _, isListed := range []bool{false, true} {
		r := startKeptRelay(t)
		if isListed {
			const started = `{"aep":"0.1","id":"1","type":"session.started","time":"2026-01-01T00:00:00Z","source":"urn:t","agent":"refunds","session":"job","seq":0}`
			response := r.Do(t, "POST", r.Bearing("POST", "/events", "Bearer worker", started, "Content-Type: application/json", "AEP-Version: 0.1"))
			fixture.WantStatusText(t, "the event", response, 202, "")
		}
		allow := []string{"control", "respond", "--yes", "--option", "allow", "--session"}
		r.ask("worker", "a", "One?", time.Hour)
		r.fails("ada", cmdline.ExitUsage, append(allow, "other")...)
		r.answer("job", "--option", "allow")
		r.wantStates("a:answered")

		b := r.ask("worker", "b", "Two?", time.Hour)
		c := r.ask("worker", "c", "Three?", time.Hour)
		hint := r.fails("ada", cmdline.ExitUsage, append(allow, "job")...)
		if !strings.Contains(hint, b) || !strings.Contains(hint, c) || !strings.Contains(hint, "respond --session sluice-question-") {
			t.Fatalf("with two questions, the hint is:\n%s", hint)
		}
		r.fails("ada", 1, append(allow, "job", "--attention", "unknown")...)
		r.wantStates("a:answered b:open c:open")

		idIn := func(session string) string {
			_, row, _ := strings.Cut(r.run("ada", "sessions", "--json"), `"session":"`+session+`"`)
			return fixture.Submatch(t, `"questions":\[\{.*?"id":"(.*?)"`, row)
		}
		r.answer("job", "--attention", idIn(c), "--option", "allow")
		r.wantStates("a:answered b:open c:answered")
		r.answer("job", "--attention", idIn(b), "--option", "deny")
		r.wantStates("a:answered b:denied c:answered")
	}
}

// Covers R820, R5026.
func TestDeletingASessionReportsItsKeptQuestions(t *testing.T) {
	r := startKeptRelay(t)
	r.ask("worker", "a", "One?", time.Hour)
	r.answer(r.ask("worker", "b", "Two?", time.Hour), "--option", "deny")
	if hint := r.fails("plain", 1, "sessions", "delete", "other"); !strings.Contains(hint, "holds no session") {
		t.Fatalf("for an unknown session: %s", hint)
	}
	if report := r.run("plain", "sessions", "delete", "job"); !strings.Contains(report, "Kept questions: 2.") {
		t.Fatalf("the report is: %s", report)
	}
	r.wantStates("a:withdrawn b:denied")
}
