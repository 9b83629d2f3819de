package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/adapter"
	"github.com/sluice-relay/sluice/internal/adapter/ask"
	"github.com/sluice-relay/sluice/internal/adapter/hooks"
	"github.com/sluice-relay/sluice/internal/adapter/redact"
	"github.com/sluice-relay/sluice/internal/auth"
	"github.com/sluice-relay/sluice/internal/client"
	"github.com/sluice-relay/sluice/internal/client/cmdline"
	"github.com/sluice-relay/sluice/internal/testrig/cmdtest"
	"github.com/sluice-relay/sluice/internal/testrig/fixture"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
	"github.com/sluice-relay/sluice/internal/testrig/slow"
	"github.com/sluice-relay/sluice/internal/testrig/testrelay"
)

// askWorld is a relay with the access file of "sluice init", to which ada is invited.
type askWorld struct {
	t        *testing.T
	relay    *cmdtest.Relay
	settings []string
	ada      auth.Invitation
}

func newAskWorld(t *testing.T, moreAccess string, moreSettings ...string) *askWorld {
	root, port := t.TempDir(), testrelay.FixedPort(t)
	file := filepath.Join(root, "etc", "sluice", "access.toml")
	fixture.NoError(t, os.MkdirAll(filepath.Dir(file), 0o755))
	noAuthority := []byte("SLUICE_ACME_DIRECTORY=https://authority.sluice.test\n")
	fixture.NoError(t, os.WriteFile(filepath.Join(filepath.Dir(file), "sluice.env"), noAuthority, 0o600))
	run(t, nil, "init", "--domain", "relay.sluice.test", "--owners", "--root", root)
	invited := run(t, nil, "invite", "ada", "--fleet", "blue", "--address", "http://127.0.0.1:"+port, "--root", root)
	ada, err := auth.ParseInvitation(invited.Stdout)
	fixture.NoError(t, err)
	access, err := os.ReadFile(file)
	fixture.NoError(t, err)
	w := &askWorld{t: t, ada: ada, settings: []string{"AEP_PORT=" + port, testrelay.Access(t, string(access)+"\n"+moreAccess)}}
	w.settings = append(w.settings, moreSettings...)
	w.relay = cmdtest.Serve(t, w.settings...)
	return w
}

func (w *askWorld) as(token string) []string {
	return []string{"SLUICE_URL=" + w.ada.URL, "AEP_TOKEN=" + token, "USER=grace"}
}

// askRow is a row of "sluice sessions --json".
type askRow struct {
	Session, Agent, State, Project, Host, Person, Label string

	Stale     int             `json:"stale_questions"`
	LastRun   json.RawMessage `json:"last_run"`
	Questions []struct {
		ID, Source string
		Data       map[string]any
	}
}

// row waits for a row of which ok holds.
func (w *askWorld) row(ok func(askRow) bool) (row askRow) {
	w.t.Helper()
	poll.Until(w.t, "a row", func() bool {
		for line := range strings.Lines(run(w.t, w.as(w.ada.Token), "sessions", "--json").Stdout) {
			row = askRow{}
			fixture.NoError(w.t, json.Unmarshal([]byte(line), &row))
			if ok(row) {
				return true
			}
		}
		return false
	})
	return row
}

func (w *askWorld) question() askRow {
	w.t.Helper()
	return w.row(func(r askRow) bool { return len(r.Questions) > r.Stale })
}

func (w *askWorld) respond(r askRow, want int, args ...string) {
	w.t.Helper()
	w.control(r, want, append([]string{"respond", "--attention", r.Questions[0].ID}, args...)...)
}

func (w *askWorld) control(r askRow, want int, args ...string) {
	w.t.Helper()
	args = append(append([]string{"control"}, args...), "--session", r.Session)
	if o := run(w.t, w.as(w.ada.Token), args...); o.Code != want {
		w.t.Fatalf("%q: want exit %d: %+v", args, want, o)
	}
}

// asking is "sluice ask" in a process of its own.
type asking struct {
	*exec.Cmd
	stdout, stderr relaytest.LogBuffer
}

func (w *askWorld) start(cmd *exec.Cmd) *asking {
	a := &asking{Cmd: cmd}
	cmd.Stdout, cmd.Stderr = &a.stdout, &a.stderr
	fixture.NoError(w.t, cmd.Start())
	return a
}

// ask uses a token that may only publish.
func (w *askWorld) ask(args ...string) *asking {
	cmd, _ := cmdtest.Command(w.t, w.as(w.ada.AdapterToken), append([]string{"ask"}, args...)...)
	return w.start(cmd)
}

func (a *asking) exits(t *testing.T, code int, stdout string) {
	t.Helper()
	_ = a.Wait() // the code is checked
	if got := a.ProcessState.ExitCode(); got != code || strings.TrimSpace(a.stdout.String()) != stdout {
		t.Fatalf("%q: exit %d and %q, want %d and %q\n%s", a.Args[1:], got, a.stdout.String(), code, stdout, a.stderr.String())
	}
}

// R2250, R2251, R2252, R2253
func TestAskExitsWithTheAnswer(t *testing.T) {
	w := newAskWorld(t, "")
	options := []string{"--option", "eu=Europe, all of it", "--option", "deny"}
	for _, c := range []struct {
		flags, rejected, answer []string
		code                    int
		stdout                  string
	}{
		{nil, []string{"--option", "maybe"}, []string{"--option", "allow"}, 0, "Allowed by ada"},
		{nil, nil, []string{"--option", "deny"}, 3, "Denied by ada"},
		{nil, nil, []string{"--text", "yes"}, 3, "Denied by ada: yes"},
		{[]string{"--json"}, nil, []string{"--text", "Allow"}, 0, `{"outcome":"allowed","option":"allow","by":"ada"}`},
		{options, []string{"--text", "us"}, []string{"--option", "eu"}, 0, "Answered by ada: eu"},
		{options, []string{"--option", "allow"}, []string{"--option", "deny"}, 3, "Denied by ada"},
		{[]string{"--text"}, []string{"--option", "allow"}, []string{"--text", "no"}, 0, "Answered by ada: no"},
		{[]string{"--text"}, nil, []string{"--text", "Deny"}, 3, "Denied by ada"},
	} {
		a := w.ask(append(c.flags, "Deploy?")...)
		row := w.question()
		if c.rejected != nil {
			w.respond(row, 3, c.rejected...)
		}
		w.respond(row, 0, c.answer...)
		a.exits(t, c.code, c.stdout)
	}

	a := w.ask("Deploy?")
	row := w.question()
	forged := `{"answer":{"option":"allow"},"sluicedigests":["` + strings.Repeat("0", 64) + `"]}`
	w.respond(row, 3, "--id", "forged", "--data", forged)
	w.respond(row, 3, "--id", "forged", "--option", "allow") // a retry gets the first acknowledgement
	w.control(row, 0, "cancel", "--scope", "session")
	a.exits(t, 3, "Stopped by ada")

	w.ask("--json", "--timeout", "1ms", "Deploy?").exits(t, 4, `{"outcome":"timeout"}`)
	for signal, code := range map[os.Signal]int{syscall.SIGINT: diedOfSignal, syscall.SIGTERM: 1} {
		a = w.ask("Deploy?")
		w.question()
		fixture.NoError(t, a.Process.Signal(signal))
		a.exits(t, code, "")
	}
	rows := run(t, w.as(w.ada.Token), "sessions", "--json").Stdout
	if strings.Count(rows, `"state":"ended"`) != 12 || strings.Contains(rows, "last_run") || strings.Contains(rows, `"questions":[{`) {
		t.Errorf("want 12 sessions that have ended without a run or a question:\n%s", rows)
	}
}

// R2252, R2254, R2545
func TestAskFailsAtOnce(t *testing.T) {
	w := newAskWorld(t, "")
	f := func(env []string, code int, want string, args ...string) {
		t.Helper()
		if o := run(t, env, append([]string{"ask"}, args...)...); o.Code != code || !strings.Contains(o.Stderr, want) {
			t.Errorf("%q: want exit %d and %q: %+v", args, code, want, o)
		}
	}
	for want, args := range map[string][]string{
		"one question":       {},
		"in quotes":          {"Deploy", "now?"},
		"question is empty":  {" "},
		"--command is empty": {"--command=", "Run?"},
		"more than 0":        {"--timeout", "0", "Deploy?"},
		"only one of":        {"--command", "-", "-"},
		"not both":           {"--text", "--option", "a", "Which?"},
		"given twice":        {"--option", "a", "--option", "A", "Which?"},
		"would exit with 0":  {"--option", "Deny", "Which?"},
		"use ID=LABEL":       {"--option", "two words", "Which?"},
		"a name is empty":    {"--for", "alice, ", "--timeout", "1ms", "Deploy?"},
		"is a pattern":       {"--for", "ada,ops/*", "--timeout", "1ms", "Deploy?"},
		"at most 32 people":  {"--for", strings.Repeat("a,", 32) + "a", "Deploy?"},
		"longer than 256":    {"--for", strings.Repeat("a", 257), "Deploy?"},
		"because of --help":  {"Deploy?", "--help"},
	} {
		f(w.as(w.ada.AdapterToken), cmdline.ExitUsage, want, args...)
	}
	f(w.as(cmdtest.Secret), 1, "--token-file", "Deploy?")
	f(w.as(w.ada.Token), 1, "may not publish", "Deploy?")
	f([]string{"SLUICE_URL=http://" + cmdtest.Serve(t).Addr}, 1, "nobody could answer", "Deploy?")
}

// R2250, R2254, R2255, R2257
func TestAskWithALoginRedactsAndSurvivesARestart(t *testing.T) {
	w := newAskWorld(t, "")
	home := []string{"HOME=" + t.TempDir(), "PIN=tangerine"}
	if o := cmdtest.Program(sluice).Run(t, strings.NewReader(w.ada.Encode()), home, "login", w.ada.URL); o.Code != 0 {
		t.Fatalf("login: %+v", o)
	}
	cmd, _ := cmdtest.Command(t, home, "ask", "--url", w.ada.URL, "--option", "go", "--label", "nightly", "--project-name", "shop",
		"--secret-env", "PIN", "--command", "-", "Use tangerine?")
	cmd.Stdin = strings.NewReader("deploy tangerine " + w.ada.AdapterToken + "\n")
	a := w.start(cmd)
	w.question()
	w.relay.Kill()
	w.relay = cmdtest.Serve(t, w.settings...)

	// The link first resends what the old relay had not confirmed. That may be the question
	// alone, so the label of session.started can come after it.
	row := w.row(func(r askRow) bool { return len(r.Questions) > r.Stale && r.Label != "" })
	host, _ := os.Hostname()
	if row.Agent != "ask" || row.Project != "shop" || row.Person != "ada" || !strings.EqualFold(row.Host, host) || !strings.HasPrefix(row.Label, "nightly") {
		t.Errorf("row: %+v", row)
	}
	data := row.Questions[0].Data
	if data["prompt"] != "[WARNING: hidden text may run commands] [nightly] Use [REDACTED:secret]? — deploy [REDACTED:secret] [REDACTED:secret]" || data["command"] == nil {
		t.Errorf("question: %v", data)
	}
	w.respond(row, 0, "--option", "go")
	a.exits(t, 0, "Answered by ada: go")
}

// R2256
func TestAskThatIsKilledLeavesAStaleQuestion(t *testing.T) {
	w := newAskWorld(t, "")
	killed := w.ask("--timeout", "1h", "Deploy?")
	first := w.question()
	fixture.NoError(t, killed.Process.Kill())
	expiry, err := time.Parse(time.RFC3339, fmt.Sprint(first.Questions[0].Data["expires_at"]))
	if err != nil || time.Until(expiry) > time.Hour {
		t.Errorf("expires at %v, %v", expiry, err)
	}

	// A kill would race with a short timeout. So this call runs to its end, and another
	// relay gets what it has sent up to its question, from a socket that then breaks.
	w.ask("--timeout", "1ms", "Deploy?").exits(t, 4, "")
	other := newAskWorld(t, "")
	socket := (&fixture.Relay{Addr: other.relay.Addr, Token: other.ada.AdapterToken}).Socket(t, `{"type":"hello","versions":["0.1"],"role":"emitter"}`)
	ended := w.row(func(r askRow) bool { return r.State == "ended" })
	for line := range strings.Lines(run(t, w.as(w.ada.Token), "tail", "--no-follow", "--json", "--session", ended.Session).Stdout) {
		socket.Say(strings.TrimSpace(line))
		if strings.Contains(line, `"type":"attention.requested"`) {
			break
		}
	}
	socket.Barrier()
	other.question() // not stale while its session is claimed
	fixture.NoError(t, socket.Close())
	second := other.row(func(r askRow) bool { return r.Stale == 1 })
	if source := first.Questions[0].Source; source == second.Questions[0].Source {
		t.Errorf("two calls have the source %s, so one keeps the other's question from becoming stale", source)
	}
}

// R2258
func TestAskPushesNoConnectedAgentOut(t *testing.T) {
	w := newAskWorld(t, "")
	agent := (&fixture.Relay{Addr: w.relay.Addr, Token: w.ada.AdapterToken}).Socket(t, `{"type":"hello","versions":["0.1"],"role":"emitter"}`)
	agent.Say(relaytest.Event{ID: "early", Type: "session.started", Session: "agent"}.JSON())
	agent.Barrier()

	relay, err := client.New(w.ada.URL, w.ada.AdapterToken)
	fixture.NoError(t, err)
	cfg := ask.Config{Relay: relay, Names: adapter.DefaultSettings(), Redactor: redact.New(redact.Options{}), Notice: func(string) {}}
	q := hooks.Query{Label: strings.Repeat("x", 200), Timeout: time.Nanosecond}
	const callers = 8
	for range slow.Size(600, 10_000) / callers { // both exceed the 500 buffers
		var calls sync.WaitGroup
		for range callers {
			calls.Go(func() {
				if _, err := ask.Run(context.Background(), q, cfg); !errors.Is(err, ask.ErrTimeout) {
					t.Error(err)
				}
			})
		}
		calls.Wait()
		if t.Failed() {
			return
		}
		agent.Barrier() // the relay closes a silent socket (R331)
	}

	reader := &fixture.Relay{Addr: w.relay.Addr, Token: w.ada.Token}
	for target, want := range map[string]string{"/stream?live=0&from=all": `"id":"early"`, "/sessions": `"session":"agent"`} {
		if body := string(reader.Get(t, target).Body); !strings.Contains(body, want) {
			t.Errorf("%s lacks %s: %.300s", target, want, body)
		}
	}
	watch := reader.Socket(t, `{"type":"hello","versions":["0.1"],"role":"consumer"}`)
	watch.Say(`{"type":"watch"}`)
	for text := watch.Text(); !strings.Contains(text, `"type":"row","session":"agent"`); text = watch.Text() {
		if fixture.IsFrame(text, "snapshot.end") {
			t.Fatal("a watch lacks the agent's session")
		}
	}
}
