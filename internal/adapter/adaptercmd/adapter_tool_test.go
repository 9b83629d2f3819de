package adaptercmd

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/client/render"
	"github.com/sluice-relay/sluice/internal/testrig/cmdtest"
	"github.com/sluice-relay/sluice/internal/testrig/manual"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
)

// toolSettingsFiles are where the tools look for hooks, relative to HOME.
var toolSettingsFiles = map[string]string{"claude-code": ".claude/settings.json", "codex": ".codex/hooks.json"}

type hookFields = map[string]any

// hookHandler is one hook in a tool's settings.
type hookHandler struct {
	Type, Command, URL string
	Args               []string
	Headers            map[string]string
}

// simulatedTool plays session s1 of Claude Code or Codex. All that it knows
// about the adapter comes from its settings file.
type simulatedTool struct {
	*manual.Runner
	name     string
	hookEnv  []string // without the relay's address and token
	calls    int
	settings struct {
		Hooks map[string][]struct {
			Matcher string
			Hooks   []hookHandler
		}
	}
}

// installTool starts a relay and installs a tool's hooks. The first hook starts
// the adapter, whose token may only publish.
func installTool(t *testing.T, name, flags string) *simulatedTool {
	s := &simulatedTool{Runner: manual.NewRunner(t, "AEP_TOKEN=relay-token", "SLUICE_ACCESS=access.toml", "USER=ada"), name: name}
	s.hookEnv = []string{cmdtest.AsProgram, "HOME=" + s.Dir, "GORACE=atexit_sleep_ms=0"}
	s.Save("access.toml", `grant = [{name = "adapter", token = "adapter-token", may = ["publish"]}]`)
	s.Serve("sluice serve")
	s.RunScript("AEP_TOKEN=adapter-token sluice adapter install " + name + " --yes --listen 127.0.0.1:8790 " + flags)
	t.Cleanup(func() {
		stop := exec.Command(filepath.Join(s.Dir, "bin/sluice"), "adapter", "stop")
		stop.Env = s.Env
		if out, err := stop.CombinedOutput(); err != nil {
			t.Errorf("adapter stop: %v: %s", err, out)
		}
	})
	s.decode(s.Read(filepath.Join(s.Dir, toolSettingsFiles[name])), &s.settings)
	return s
}

func (s *simulatedTool) decode(text string, into any) {
	s.T.Helper()
	if err := json.Unmarshal([]byte(text), into); err != nil {
		s.T.Fatalf("%v: %q", err, text)
	}
}

// fire runs an event's hooks and returns their output. Any goroutine may call it.
func (s *simulatedTool) fire(event string, fields ...hookFields) (output string) {
	payload := hookFields{
		"hook_event_name": event, "session_id": "s1", "cwd": "/home/ada/shop",
		"transcript_path": "/home/ada/transcript.jsonl", "permission_mode": "default",
	}
	if s.name == "codex" && !strings.HasPrefix(event, "Session") {
		payload["turn_id"] = "turn-1"
	}
	for _, f := range fields {
		maps.Copy(payload, f)
	}
	toolName, _ := payload["tool_name"].(string)
	for _, group := range s.settings.Hooks[event] {
		if group.Matcher != "*" && !regexp.MustCompile(group.Matcher).MatchString(toolName) {
			continue
		}
		for _, h := range group.Hooks {
			out, err := s.invoke(h, payload)
			if err != nil {
				s.T.Errorf("%s hook: %v: %s", event, err, out)
			}
			output += string(out)
		}
	}
	return output
}

func (s *simulatedTool) invoke(h hookHandler, payload hookFields) ([]byte, error) {
	body, err := json.Marshal(payload)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(s.T.Context(), poll.Patience)
	defer cancel()
	if h.Type == "http" && s.name == "claude-code" && payload["hook_event_name"] != "SessionStart" {
		return h.post(ctx, body)
	}
	if h.Type != "command" {
		return nil, fmt.Errorf("%s does not support the type %q here", s.name, h.Type)
	}
	cmd := exec.CommandContext(ctx, "/bin/sh", "-c", h.Command)
	if h.Args != nil {
		cmd = exec.CommandContext(ctx, h.Command, h.Args...)
	}
	cmd.Env, cmd.Dir, cmd.Stdin, cmd.WaitDelay = s.hookEnv, s.Dir, bytes.NewReader(body), poll.Patience
	return cmd.CombinedOutput()
}

func (h hookHandler) post(ctx context.Context, body []byte) ([]byte, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, h.URL, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	req.Close = true // a test may kill the adapter
	req.Header.Set("Content-Type", "application/json")
	for name, value := range h.Headers {
		req.Header.Set(name, value)
	}
	res, err := http.DefaultClient.Do(req)
	if err != nil {
		return nil, err
	}
	defer res.Body.Close()
	if res.StatusCode/100 != 2 {
		return nil, fmt.Errorf("status %s", res.Status)
	}
	return io.ReadAll(res.Body)
}

// notify fires an event whose hooks must not influence the agent.
func (s *simulatedTool) notify(event string, fields ...hookFields) {
	s.T.Helper()
	if out := s.fire(event, fields...); out != "" || s.T.Failed() {
		s.T.Fatalf("stopping at the %s hook, which printed %q", event, out)
	}
}

// begin starts the session and a turn, and waits until the relay has both.
func (s *simulatedTool) begin(prompt string) {
	s.notify("SessionStart", hookFields{"source": "startup", "model": "model-1"})
	s.notify("UserPromptSubmit", hookFields{"prompt": prompt})
	s.published("run.started")
}

// finish ends the turn and returns the session's events.
func (s *simulatedTool) finish(message string) string {
	s.notify("Stop", hookFields{"stop_hook_active": false, "last_assistant_message": message})
	return s.published("run.finished")
}

// published returns all events in the relay, once one of them has the given type.
func (s *simulatedTool) published(eventType string) (lines string) {
	s.T.Helper()
	poll.Until(s.T, "the relay has "+eventType, func() bool {
		lines = s.RunScript("sluice tail --no-follow --json 2>/dev/null")
		return strings.Contains(lines, `"type":"`+eventType+`"`)
	})
	return strings.TrimSpace(lines)
}

// newCall returns the fields of the next tool call.
func (s *simulatedTool) newCall(tool string, input hookFields) hookFields {
	s.calls++
	return hookFields{"tool_name": tool, "tool_input": input, "tool_use_id": fmt.Sprint("call-", s.calls)}
}

func (s *simulatedTool) shellCall(command string) hookFields {
	return s.newCall("Bash", hookFields{"command": command})
}

func (s *simulatedTool) complete(call hookFields, stdout string) {
	s.notify("PostToolUse", call, hookFields{"tool_response": hookFields{"stdout": stdout}})
}

// work makes n tool calls that need no permission.
func (s *simulatedTool) work(n int) {
	for range n {
		call := s.shellCall("go test ./...")
		s.notify("PreToolUse", call)
		s.complete(call, "ok")
	}
}

// ask starts a call that needs the user. The function that it returns waits for
// the hooks' decision, which is nil if the tool must ask in its own window.
func (s *simulatedTool) ask(call hookFields) (decision func() render.Payload) {
	var out string
	done := make(chan struct{})
	s.T.Cleanup(func() { <-done })
	go func() {
		defer close(done)
		if out = s.fire("PreToolUse", call); out == "" {
			out = s.fire("PermissionRequest", hookFields{"tool_name": call["tool_name"], "tool_input": call["tool_input"]})
		}
	}()
	return func() render.Payload {
		var reply render.Payload
		if <-done; out != "" {
			s.decode(out, &reply)
		}
		return reply.Object("hookSpecificOutput")
	}
}

// openQuestion waits until "sluice sessions" lists a question with the given
// text, and returns the command that answers it, without the answer's flags.
func (s *simulatedTool) openQuestion(text string) string {
	s.T.Helper()
	listed := regexp.MustCompile(`(?s)\n  \? .*?` + regexp.QuoteMeta(text) + `.*?\n +id=(\S+)`)
	var match []string
	poll.Until(s.T, "a question about "+text, func() bool {
		match = listed.FindStringSubmatch(s.RunScript("sluice sessions"))
		return match != nil
	})
	return "sluice control respond --timeout 1m --session s1 --attention " + match[1] + " "
}

// answered makes a call that needs the user, answers it, and returns the decision.
func (s *simulatedTool) answered(call hookFields, text, flags string) render.Payload {
	decision := s.ask(call)
	s.RunScript(s.openQuestion(text) + "--wait " + flags)
	return decision()
}
