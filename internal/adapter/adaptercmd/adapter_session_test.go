package adaptercmd

import (
	"errors"
	"flag"
	"path/filepath"
	"reflect"
	"strings"
	"syscall"
	"testing"

	"github.com/sluice-relay/sluice/internal/adapter"
	"github.com/sluice-relay/sluice/internal/aep/aepclient/timeline"
	"github.com/sluice-relay/sluice/internal/client/render"
	"github.com/sluice-relay/sluice/internal/testrig/manual"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
)

var codexCalls = flag.Int("codex-calls", 8, "tool calls in the simulated Codex session; each starts two processes")

type spanTotals = map[timeline.Kind]map[timeline.Status]int

// wantTimeline checks the totals of "sluice timeline", which include gaps and
// restarts, and that every call and question has a start and belongs to a run.
func (s *simulatedTool) wantTimeline(want spanTotals) {
	s.T.Helper()
	var got timeline.Timeline
	s.decode(s.RunScript("sluice timeline s1 --json"), &got)
	if !reflect.DeepEqual(got.Totals, want) || got.Repeated != 0 {
		s.T.Errorf("timeline has %v and %d repeated events, want %v", got.Totals, got.Repeated, want)
	}
	for _, top := range got.Children {
		if top.Kind == timeline.KindTool || top.Kind == timeline.KindAttention {
			s.T.Errorf("outside the run: %+v", top)
		}
		for _, n := range top.Children {
			if n.StartMissing {
				s.T.Errorf("without a start: %+v", n)
			}
		}
	}
}

func wantPermission(t *testing.T, got render.Payload, behavior, message string) {
	t.Helper()
	if got.Text("hookEventName") != "PermissionRequest" || got.Text("decision", "behavior") != behavior ||
		!strings.Contains(got.Text("decision", "message"), message) {
		t.Fatalf("the tool got %v, want %s %s", got, behavior, message)
	}
}

// askPermissions makes two calls. The user allows one and answers the other with text.
func (s *simulatedTool) askPermissions() {
	call := s.shellCall("make clean")
	wantPermission(s.T, s.answered(call, "make clean", "--option allow"), "allow", "")
	s.complete(call, "")
	wantPermission(s.T, s.answered(s.shellCall("git push"), "git push", "--text 'Use a branch'"), "deny", "Use a branch")
}

func TestAdapterShowsClaudeCodeSession(t *testing.T) {
	s := installTool(t, "claude-code", "").useHTTPHooks()
	s.begin("Fix the tests")
	s.work(250)
	s.askPermissions()
	s.work(247)
	form := s.newCall("AskUserQuestion", hookFields{"questions": []hookFields{
		{"question": "Which store?", "header": "Store", "options": []hookFields{{"label": "Redis"}, {"label": "SQLite"}}},
		{"question": "Where?", "header": "Region", "multiSelect": true, "options": []hookFields{{"label": "US"}, {"label": "EU"}}},
	}})
	reply := s.answered(form, "2: SQLite", `--values '{"1":"2","2":["1","2"]}'`)
	wantPermission(t, reply, "allow", "")
	input := reply.Object("decision").Object("updatedInput")
	if len(input.List("questions")) != 2 || input.Text("answers", "Which store?") != "SQLite" || input.Text("answers", "Where?") != "US, EU" {
		t.Fatalf("the tool got %v", reply)
	}
	s.complete(form, "")
	s.finish("Done")
	s.notify("SessionEnd", hookFields{"reason": "prompt_input_exit"})
	s.published("session.ended")
	s.wantTimeline(spanTotals{"run": {"finished": 1}, "tool": {"finished": 499, "denied": 1}, "attention": {"answered": 3}})
}

func TestAdapterShowsCodexSession(t *testing.T) {
	s := installTool(t, "codex", "")
	s.begin("Fix the tests")
	s.askPermissions()
	s.work(*codexCalls - 3)
	wantPermission(t, s.answered(s.shellCall("make deploy"), "make deploy", "--option deny"), "deny", "")
	if out := s.RunScript("! sluice control cancel --timeout 1m --session s1 --run turn-1"); !strings.Contains(out, "rejected") {
		t.Errorf("cancel: %s", out)
	}
	s.finish("Done")
	s.wantTimeline(spanTotals{"run": {"finished": 1}, "tool": {"finished": *codexCalls - 2, "denied": 2}, "attention": {"answered": 3}})
}

// R1452
func TestAdapterRefillsKilledRelay(t *testing.T) {
	s := installTool(t, "claude-code", "").useHTTPHooks()
	s.begin("Fix the tests")
	s.work(50)
	call := s.shellCall("make clean")
	decision := s.ask(call)
	before := s.published("attention.requested")
	s.work(90)
	s.StopRelay() // SIGKILL
	s.work(10)
	s.Serve("sluice serve")
	respond := s.openQuestion("make clean")
	if out := s.RunScript("! " + respond + "--option yes"); !strings.Contains(out, "does not fit") {
		t.Errorf("an option that was not offered: %s", out)
	}
	s.RunScript(respond + "--option allow")
	wantPermission(t, decision(), "allow", "")
	s.complete(call, "")
	if after := s.finish("Done"); !strings.HasPrefix(after, before) {
		t.Error("the new relay does not have the old relay's events, byte for byte")
	}
	s.wantTimeline(spanTotals{"run": {"finished": 1}, "tool": {"finished": 151}, "attention": {"answered": 1}})
}

// R1453
func TestAdapterContinuesSessionAfterKill(t *testing.T) {
	s := installTool(t, "codex", "")
	s.begin("Fix the tests")
	s.work(1)
	s.published("tool.completed")
	dir := filepath.Join(s.Dir, ".local/state/sluice/adapter")
	running, err := adapter.Find(dir)
	if err != nil {
		t.Fatal(err)
	}
	if err := syscall.Kill(running.PID, syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	poll.Until(t, "the adapter is gone", func() bool {
		_, err := adapter.Find(dir)
		return errors.Is(err, adapter.ErrNotRunning)
	})
	s.Serve("sluice serve") // now only the adapter's log has the events
	s.work(1)
	s.finish("Done")
	s.wantTimeline(spanTotals{"run": {"finished": 1}, "tool": {"finished": 2}, "restart": {"": 1}})
}

func TestAdapterReturnsUnansweredQuestionToTool(t *testing.T) {
	s := installTool(t, "codex", "--question-timeout 50ms")
	s.begin("Clean up")
	call := s.shellCall("make clean")
	if got := s.ask(call)(); got != nil {
		t.Fatalf("the tool got %v without an answer", got)
	}
	s.complete(call, "")
	s.finish("Done")
	s.wantTimeline(spanTotals{"run": {"finished": 1}, "tool": {"finished": 1}, "attention": {"timed out": 1, "resolved": 1}})
}

func TestAdapterPublishesNoSecrets(t *testing.T) {
	// Each secret contains PLANTED. They are split so that secret scanners ignore them.
	const secrets = " AKIA" + "PLANTED234567ABC ghp_" + "PLANTED0123456789abcdefghijklmnopqrs" +
		" DB_PASSWORD=PLANTED1 postgres://ada:" + "PLANTED2@db/shop -H 'Authorization: Bearer PLANTED3abcdefgh'"
	for level, flags := range map[string]string{"default": "", "redacted": "--capture redacted"} {
		t.Run(level, func(t *testing.T) {
			s := installTool(t, "claude-code", flags)
			s.begin("my prompt" + secrets)
			call := s.newCall("Bash", hookFields{"command": "make deploy" + secrets, "env": hookFields{"api_key": "PLANTED4"}})
			s.answered(call, "make deploy", "--option allow")
			s.complete(call, "my output"+secrets)
			s.notify("PostToolUseFailure", s.shellCall(secrets), hookFields{"error": secrets})
			s.notify("Notification", hookFields{"notification_type": "auth_success", "message": secrets})
			events := s.finish(secrets)
			for line := range strings.Lines(events) {
				if strings.Contains(line, "PLANTED") || strings.Contains(line, "transcript.jsonl") {
					t.Errorf("the relay has %s", line)
				}
			}
			for _, content := range []string{"my prompt", "my output", "/shop\""} {
				if got := strings.Contains(events, content); got != (level != "default") {
					t.Errorf("%s is published: %v", content, got)
				}
			}
		})
	}
}

func TestAdapterLeavesToolSettingsAsTheyWere(t *testing.T) {
	const original = "{\r\n\t\"hooks\" : {\"Stop\": [ {\"hooks\":[{\"type\":\"command\",\"command\":\"say \\u00e9\"}]} ]}\r\n}"
	for name, file := range toolSettingsFiles {
		r := manual.NewRunner(t)
		r.Save(file, original)
		path := filepath.Join(r.Dir, file)
		before := r.Read(path)
		r.RunScript("sluice adapter install --yes --listen 127.0.0.1:8790 " + name)
		r.Await("PermissionRequest", path)
		r.RunScript("sluice adapter uninstall --yes " + name)
		if after := r.Read(path); after != before {
			t.Errorf("%s is %q, want %q", file, after, before)
		}
	}
}
