package aepcmd

import (
	"fmt"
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

func TestAnAskingSessionCountsBeforeAProject(t *testing.T) {
	r := startKeptRelay(t)
	r.ask("worker", "a", "One?", time.Hour)
	const other = `{"session":"other","key":"b","agent":"refunds","taker":"t","attributes":{"sluiceproject":"job"},
		"data":{"kind":"permission","prompt":"Two?","options":[{"id":"allow"},{"id":"deny"}]}}`
	response := r.Do(t, "POST", r.Bearing("POST", "/questions", "Bearer worker", other, "Content-Type: application/json"))
	fixture.WantStatusText(t, "the other question", response, 200, `"open"`)
	r.answer("job", "--option", "allow")
	r.wantStates("a:answered b:open")

	r.ask("worker", "c", "Three?", time.Hour)
	r.answer("c", "--option", "deny") // only a project has this name
	r.wantStates("a:answered b:open c:denied")
}

// Covers R5023.
func TestKeptQuestionsDoNotCountAgainstTheLimitOfSessions(t *testing.T) {
	r := startKeptRelay(t)
	r.ask("worker", "a", "One?", time.Hour)
	const started = `{"aep":"0.1","id":"1","type":"session.started","time":"2026-01-01T00:00:00Z","source":"urn:t","agent":"refunds","session":"job","seq":0}`
	response := r.Do(t, "POST", r.Bearing("POST", "/events", "Bearer worker", started, "Content-Type: application/json", "AEP-Version: 0.1"))
	fixture.WantStatusText(t, "the event", response, 202, "")
	snapshot, err := r.Server.Monitor().Snapshot(t.Context())
	fixture.NoError(t, err)
	if got := snapshot.Metrics().Find("sluice_sessions").Value; got != 1 {
		t.Fatalf("sluice_sessions is %v, want 1", got)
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

// Covers R2132 and R5023.
func TestRespondShowsALargeKeptQuestionWhoseEventsAreGone(t *testing.T) {
	r := startKeptRelay(t, "SLUICE_HISTORY=1MiB", "AEP_MAX_SESSIONS=1")
	session := r.ask("worker", "plan", "Apply this plan? "+strings.Repeat("step ", 4000), time.Hour)
	for i := range 40 {
		r.ask("worker", fmt.Sprint("later", i), strings.Repeat("x", 60_000), time.Hour)
	}
	if log := r.Do(t, "GET", r.Bearing("GET", "/stream?cursor=start&live=0", "Bearer ada", "")); strings.Contains(string(log.Body), "Apply this plan?") {
		t.Fatal("the history still has the question, so the test shows nothing")
	}
	r.answer(session, "--option", "allow")
	if got := r.list("ada", "--state", "answered"); len(got) != 1 || got[0].Key != "plan" {
		t.Fatalf("answered: %+v", got)
	}
}
