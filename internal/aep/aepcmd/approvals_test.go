package aepcmd

import (
	"encoding/csv"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/internal/client/cmdline"
	"github.com/sluice-relay/sluice/internal/testrig/fixture"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
)

const approvalsAccess = `grant = [
  { name = "worker", token = "worker", may = ["publish"] },
  { name = "ada", token = "ada", may = ["observe", "control"] },
  { name = "bob", token = "bob", may = ["observe", "control"] },
  { name = "red", token = "red", fleet = "red", may = ["publish", "observe"] },
  { name = "wall", token = "wall", may = ["observe"], capture = "metadata" },
  { name = "blind", token = "blind", may = ["observe"], capture = "none" },
  { name = "shop", token = "shop", may = ["observe"], filter = { sluiceproject = "shop" } },
  { name = "inbox", token = "inbox", may = ["observe"], filter = { type = "attention.requested" } },
]`

// keptRelay is a relay that keeps questions, all of which are asked in the session job.
type keptRelay struct {
	*fixture.Relay
	t *testing.T
}

func startKeptRelay(t *testing.T, settings ...string) keptRelay {
	access := (&fixture.Issuer{T: t, Dir: t.TempDir()}).Write("access.toml", approvalsAccess)
	env := map[string]string{"AEP_TOKEN": "plain", "SLUICE_ACCESS": access, "SLUICE_HISTORY": "64MiB", "SLUICE_HISTORY_SYNC": "off"}
	for _, setting := range settings {
		name, value, _ := strings.Cut(setting, "=")
		env[name] = value
	}
	p := fixture.Start(t, env)
	p.AwaitProbe(t, "GET", "/readyz", 200, "ready\n")
	return keptRelay{p, t}
}

// ask asks for a permission, or takes it, and returns the question's session. The key is also its project.
func (r keptRelay) ask(token, key, prompt string, timeout time.Duration) string {
	r.t.Helper()
	return r.askWith(token, key, timeout, map[string]any{"kind": "permission", "prompt": prompt})
}

// askWith is ask for any data with the options allow and deny.
func (r keptRelay) askWith(token, key string, timeout time.Duration, data map[string]any) string {
	r.t.Helper()
	data["options"] = []map[string]string{{"id": "allow"}, {"id": "deny"}}
	body, _ := json.Marshal(map[string]any{
		"session": "job", "key": key, "agent": "refunds", "taker": "t", "capture": "full", "timeout_ms": timeout.Milliseconds(),
		"attributes": map[string]string{"sluiceproject": key},
		"data":       data,
	})
	response := r.Do(r.t, "POST", r.Bearing("POST", "/questions", "Bearer "+token, string(body), "Content-Type: application/json"))
	fixture.WantStatusText(r.t, key, response, 200, `"state"`)
	return fixture.Submatch(r.t, `"session":"(.*?)"`, string(response.Body))
}

func (r keptRelay) run(token string, args ...string) string {
	r.t.Helper()
	o := sluice.Run(r.t, nil, []string{"AEP_TOKEN=" + token}, append(args, "--url", r.Addr)...)
	if o.Code != cmdline.ExitOK {
		r.t.Fatalf("%s as %s: exit %d:\n%s", args, token, o.Code, o.Stderr)
	}
	return o.Stdout
}

func (r keptRelay) answer(session string, flags ...string) {
	r.t.Helper()
	r.run("ada", append([]string{"control", "respond", "--yes", "--session", session}, flags...)...)
}

func (r keptRelay) list(token string, flags ...string) (list []aep.Approval) {
	r.t.Helper()
	for line := range strings.Lines(r.run(token, append([]string{"approvals", "--json"}, flags...)...)) {
		var q aep.Approval
		fixture.NoError(r.t, json.Unmarshal([]byte(line), &q))
		list = append(list, q)
	}
	return list
}

// Covers R5050 and R5051.
func TestApprovalsShowWhatTheReaderMaySee(t *testing.T) {
	r := startKeptRelay(t)
	began := time.Now().Truncate(time.Second)
	r.ask("red", "foreign", "Red?", time.Hour)
	r.ask("worker", "waiting", "One?", time.Hour)
	r.answer(r.ask("worker", "untaken", "Two?", time.Hour), "--option", "allow")
	r.answer(r.ask("worker", "paid", "Three?", time.Hour), "--option", "allow")
	r.ask("worker", "paid", "Three?", time.Hour)
	r.answer(r.ask("worker", "shop", "Four?", time.Hour), "--option", "deny", "--text", "too much")
	f := func(token, flags string, want ...string) {
		t.Helper()
		got := map[string]bool{}
		for _, q := range r.list(token, strings.Fields(flags)...) {
			got[strings.Join(strings.Fields(fmt.Sprintln(q.Fleet, q.Session, q.Key, q.State, q.Prompt, q.Option, q.Text, q.By)), " ")] = true
		}
		for _, line := range want {
			if !got[line] {
				t.Errorf("%s %s: %q is not among %v", token, flags, line, got)
			}
		}
		if len(got) != len(want) {
			t.Errorf("%s %s: got %v, want %q", token, flags, got, want)
		}
	}
	const (
		foreign = "red job foreign open Red?"
		open    = "default job waiting open One?"
		untaken = "default job untaken answered Two? allow ada"
		taken   = "default job paid taken Three? allow ada"
		denied  = "default job shop denied Four? deny too much ada"
	)
	f("plain", "", foreign, open, untaken, taken, denied)
	f("plain", "--state open", foreign, open)
	f("red", "", foreign)
	f("red", "--state answered")
	f("ada", "--since 1h", open, untaken, taken, denied)
	f("ada", "--since 2999-01-01T00:00:00Z")
	f("ada", "--state open --since 2999-01-01T00:00:00Z")
	f("ada", "--state open", open)
	f("ada", "--state answered", untaken)
	f("ada", "--by ada", untaken, taken, denied)
	f("ada", "--by bob")
	f("ada", "--session job --key paid", taken)
	f("ada", "--session other")
	f("ada", "--asked-since 2020-10-01 --asked-before 2999-01-01 --state open", open)
	f("ada", "--asked-since 2999-01-01")
	f("ada", "--asked-before 1h")
	f("shop", "", denied)
	f("shop", "--state answered")
	f("wall", "--state denied", "default job shop denied refunds requests permission deny ada")
	f("blind", "--state denied", "default job shop denied ada")
	f("inbox", "--state denied", "default job shop denied Four?")

	q := r.list("ada", "--state", "taken")[0]
	if q.AskedAt.Before(began) || q.AnsweredAt.Before(q.AskedAt) || q.TakenAt.Before(q.AnsweredAt) || !q.ExpiresAt.After(q.TakenAt) {
		t.Errorf("the times are out of order: %+v", q)
	}
	if q := r.list("ada", "--state", "answered")[0]; !q.TakenAt.IsZero() {
		t.Errorf("nobody has taken %+v", q)
	}

	r.ask("worker", "late", "Five?", time.Second)
	poll.Until(t, "the question expires", func() bool { return len(r.list("ada", "--state", "expired")) == 1 })
	f("ada", "--state open", open)

	fixture.WantStatusText(t, "deletion", r.Do(t, "DELETE", r.Bearing("DELETE", "/sessions?session=job&fleet=default", "Bearer plain", "")), 200, "")
	poll.Until(t, "the text is blanked", func() bool { return !strings.Contains(r.run("ada", "approvals"), "Four?") })
	f("ada", "--state denied", "default job shop denied deny ada")
}

// Covers R5050.
func TestApprovalsAreNotCutAtAPage(t *testing.T) {
	r := startKeptRelay(t)
	const count = 80 // more than one response holds
	for i := range count {
		r.ask("worker", fmt.Sprint("k", i), strings.Repeat("x", 15_000), time.Hour)
	}
	for _, flags := range [][]string{nil, {"--state", "open"}} {
		keys := map[string]bool{}
		for _, q := range r.list("ada", flags...) {
			keys[q.Key] = true
		}
		if len(keys) != count {
			t.Errorf("%q lists %d of %d questions", flags, len(keys), count)
		}
	}
	for _, query := range []string{"", "?state=open", "?limit=1"} {
		fixture.WantStatusText(t, query, r.Get(t, "/questions"+query), 200, `"more":true`)
	}
	if text := r.run("ada", "approvals", "--csv"); strings.Count(text, "asked_at") != 1 {
		t.Error("the CSV needs exactly one head")
	}
}

// Covers R5052.
func TestApprovalsKeepTextAsText(t *testing.T) {
	r := startKeptRelay(t)
	const prompt = "=cmd()\x1b[2J\ntaken \u202e C:\\new;@x"
	r.answer(r.ask("worker", "+1", prompt, time.Hour), "--option", "deny", "--text", "-2+3")
	if got := r.list("ada")[0].Prompt; got != prompt {
		t.Errorf("JSON has %q", got)
	}
	for _, format := range [][]string{{"approvals"}, {"approvals", "--csv"}} {
		if text := r.run("ada", format...); strings.ContainsAny(text, "\x1b\u202e") || strings.Contains(text, "\ntaken") {
			t.Errorf("%q prints %q", format, text)
		}
	}
	rows, err := csv.NewReader(strings.NewReader(r.run("ada", "approvals", "--csv"))).ReadAll()
	fixture.NoError(t, err)
	row := rows[1]
	if row[2] != "'+1" || !strings.HasPrefix(row[5], "'=cmd()") || !strings.HasSuffix(row[5], `\ntaken \u202e C:\\new;'@x`) || row[7] != "'-2+3" || row[9] != "ada" {
		t.Errorf("the CSV has %q", row)
	}
}

// Covers R5052, R5091 and R5092.
func TestApprovalsShowTheValuesOfAForm(t *testing.T) {
	r := startKeptRelay(t)
	r.askWith("worker", "k", time.Hour, map[string]any{
		"kind": "form", "prompt": "Refund?", "context": json.RawMessage(`{"defaults":{"euros":120,"note":"late\u001b"}}`),
		"fields": json.RawMessage(`[{"id":"euros","type":"number","max":120,"required":true},{"id":"note","type":"string","required":true}]`),
	})
	want := func(text string, parts ...string) {
		t.Helper()
		for _, part := range parts {
			if !strings.Contains(text, part) {
				t.Errorf("no %q in:\n%s", part, text)
			}
		}
	}
	for _, answer := range []string{"--option=allow", `--values={"euros":121,"note":"x"}`} {
		o := sluice.Run(t, nil, []string{"AEP_TOKEN=ada"}, "control", "respond", "--url", r.Addr, "--session", "job", "--yes", answer)
		want(o.Stderr, "field euros (number, required, max 120)", "initial value: 120", `initial value: late\x1b`)
		want(o.Stdout, "rejected", `field "euros" must be a number`)
		if o.Code != exitRejected {
			t.Errorf("%s: exit %d", answer, o.Code)
		}
	}
	r.wantStates("k:open")

	r.answer("job", "--values", `{"euros":80,"note":"a;=cmd()\u202e"}`)
	want(r.run("ada", "approvals", "--json"), `"values":{"euros":80,"note":"a;=cmd()`+"\u202e")
	want(r.run("ada", "approvals"), `  values: {"euros":80,"note":"a;=cmd()\u202e"}`)
	want(r.run("ada", "approvals", "--csv"), ",text,values,by,", `,allow,,"{""euros"":80,`, `a;'=cmd()\u202e`)
}

// Covers R5050 and R5052.
func TestApprovalsRefusals(t *testing.T) {
	r := startKeptRelay(t)
	f := func(addr, token, args string, code int, want string) {
		t.Helper()
		o := sluice.Run(t, nil, []string{"AEP_TOKEN=" + token}, append([]string{"approvals", "--url", addr}, strings.Fields(args)...)...)
		if o.Code != code || !strings.Contains(o.Stderr, want) || o.Stdout != "" {
			t.Errorf("%s %s: exit %d, want %d with %q:\n%s%s", token, args, o.Code, code, want, o.Stdout, o.Stderr)
		}
	}
	f(r.Addr, "ada", "", cmdline.ExitOK, "no kept question")
	f(r.Addr, "worker", "", cmdline.ExitFailed, "observe")
	f(r.Addr, "ada", "--state allowed", cmdline.ExitUsage, "is not one of")
	f(r.Addr, "ada", "--since soon", cmdline.ExitUsage, "neither an age")
	f(r.Addr, "ada", "--asked-since 2027-01-01 --asked-before 2026-10-01", cmdline.ExitUsage, "must be earlier")
	f(r.Addr, "ada", "--key=", cmdline.ExitUsage, "empty")
	f(r.Addr, "ada", "--json --csv", cmdline.ExitUsage, "cannot be combined")
	f(fixture.Start(t, map[string]string{"AEP_TOKEN": "plain"}).Addr, "plain", "", cmdline.ExitFailed, "SLUICE_HISTORY")
	for _, query := range []string{"state=allowed", "state=", "since=soon", "page=x", "limit=0", "session=", "state=open&state=taken"} {
		fixture.WantStatusText(t, query, r.Get(t, "/questions?"+query), 400, "")
	}
}

// Covers R5052.
func TestApprovalsSayWhoEndedAQuestionAndEachRound(t *testing.T) {
	r := startKeptRelay(t)
	askFrom := func(from string) string {
		body := `{"session":"job","key":"handed","agent":"refunds","taker":"t","from":` + from + `,
			"data":{"kind":"permission","prompt":"Pay?","options":[{"id":"allow"},{"id":"deny"}]}}`
		response := r.Do(t, "POST", r.Bearing("POST", "/questions", "Bearer worker", body, "Content-Type: application/json"))
		fixture.WantStatusText(t, from, response, 200, `"open"`)
		return fixture.Submatch(t, `"session":"(.*?)"`, string(response.Body))
	}
	askFrom(`["cy"]`)
	askFrom(`["ada"]`)
	r.answer("job", "--option", "allow")
	session := askFrom(`["bob","cy"]`)
	r.run("bob", "control", "respond", "--yes", "--session", "job", "--option", "allow")
	r.run("ada", "control", "cancel", "--scope", "session", "--session", session)
	r.ask("worker", "dropped", "Pay?", time.Hour)
	fixture.WantStatusText(t, "withdrawal", r.Do(t, "DELETE", r.Bearing("DELETE", "/questions?session=job&key=dropped", "Bearer worker", "")), 200, "")

	f := func(flags string, parts ...string) {
		t.Helper()
		text := r.run("ada", strings.Fields("approvals "+flags)...)
		for _, part := range parts {
			if !strings.Contains(text, part) {
				t.Errorf("%s: no %q in:\n%s", flags, part, text)
			}
		}
	}
	f("--key handed", "  from: bob, cy\n", ", replaced\n", ", set-aside; ada had answered at 2", ", stopped by ada\n")
	f("--key dropped", ", withdrawn by its asker")
	f("--key handed --csv", `,"[""bob"",""cy""]",true,ada,2`, `Z,3,"[{""why"":""replaced""`, `""by"":""ada""`)
	f("--key dropped --csv", "Z,,false,,2", "Z,1,\n")
	f("--key handed --json", `"from":["bob","cy"],"stopped":true,"ended_by":"ada"`)
}

// 1.13 ignores the selectors, and does not say who has withdrawn a question. Covers R5052.
func TestApprovalsOfAnOlderRelayAreNeverWrong(t *testing.T) {
	old := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprint(w, `{"questions":[{"key":"refund","state":"withdrawn"}],"more":false}`)
	}))
	defer old.Close()
	for _, flag := range []string{"--by=ada", "--key=k", "--session=s", "--asked-since=1h", "--asked-before=1h"} {
		o := sluice.Run(t, nil, nil, "approvals", "--url", old.URL, "--csv", flag)
		if o.Code != cmdline.ExitFailed || o.Stdout != "" || !strings.Contains(o.Stderr, "upgrade it") {
			t.Errorf("%s: %+v", flag, o)
		}
	}
	for _, flag := range []string{"--csv", "--since=1h"} {
		o := sluice.Run(t, nil, nil, "approvals", "--url", old.URL, flag)
		if !strings.Contains(o.Stdout, "refund") || strings.Contains(o.Stdout, "asker") || strings.Contains(o.Stdout, "false") {
			t.Errorf("%s: %+v", flag, o)
		}
	}
}

func TestARestoreSaysHowManyQuestionsItVoids(t *testing.T) {
	data := t.TempDir()
	r := startKeptRelay(t, "SLUICE_DATA="+data)
	restore := func() (dir, stdout string) {
		backup, dir := filepath.Join(t.TempDir(), "backup.db"), t.TempDir()
		sluice.Run(t, nil, nil, "history", "backup", "--data", data, backup)
		return dir, sluice.Run(t, nil, nil, "history", "restore", "--data", dir, backup).Stdout
	}
	if _, stdout := restore(); !strings.Contains(stdout, "Restored") || strings.Contains(stdout, "void") {
		t.Errorf("without questions: %s", stdout)
	}
	r.ask("worker", "open", "One?", time.Hour)
	r.answer(r.ask("worker", "allowed", "Two?", time.Hour), "--option", "allow")
	r.answer(r.ask("worker", "denied", "Three?", time.Hour), "--option", "deny")
	dir, stdout := restore()
	command := fixture.Submatch(t, `voided: 2\..* sluice (approvals .*)`, stdout)
	if list := startKeptRelay(t, "SLUICE_DATA="+dir).run("ada", strings.Fields(command)...); strings.Count(list, "\nvoid ") != 2 {
		t.Errorf("%s lists:\n%s", command, list)
	}
}
