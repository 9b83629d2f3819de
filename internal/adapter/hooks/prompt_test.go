package hooks

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/codec/aep"
)

// askedAbout returns the prompt that is published for a call by default.
func askedAbout(t *testing.T, tool *Tool, name, input string) aep.Prompt {
	t.Helper()
	asked := newRig(t, tool).fire("PermissionRequest", `"tool_name":"`+name+`","tool_input":`+input)
	return aep.ReadPrompt(published(lastEvent(asked), "redacted"))
}

// R1423
func TestPromptSeparatesCommandAndDescription(t *testing.T) {
	got := askedAbout(t, claudeCode, "Bash", `{"command":"ls (a)\nrm b","description":"c) — ls (d","timeout":1,"dangerouslyDisableSandbox":true}`)
	want := aep.Prompt{Before: "Permission requested: Bash outside the sandbox — ", Command: "ls (a)\nrm b", After: " (c) — ls (d)"}
	if got != want {
		t.Errorf("got %#v", got)
	}
	if got := askedAbout(t, qwenCode, "run_shell_command", `{"command":"rm *","directory":"/etc"}`); got.After != " in /etc" {
		t.Errorf("got %#v", got)
	}
}

// R1422
func TestPromptShowsWhatAToolDoesWithoutContent(t *testing.T) {
	const patch = `*** Begin Patch\n*** Add File: a\n+PRIVATE\n  *** Delete File: b\n*** Update File: c\n*** Move to: d\n@@ PRIVATE\n-PRIVATE\n*** End Patch`
	const files = "Add File: a\nDelete File: b\nUpdate File: c\nMove to: d"
	f := func(name, input, want string, incomplete bool) {
		t.Helper()
		got := askedAbout(t, codex, name, input)
		if strings.ReplaceAll(got.Command, omitted(len("PRIVATE")), "…") != want || got.Incomplete != incomplete {
			t.Errorf("%s %s:\n got %#v\nwant %q", name, input, got, want)
		}
	}
	f("Write", `{"file_path":"/home/alice/a","content":"PRIVATE"}`, "/home/alice/a", false)
	f("apply_patch", `{"command":"`+patch+`"}`, files, false)
	f("apply_patch", `"`+patch+`"`, files, false)
	f("apply_patch", `{"command":"PRIVATE"}`, "…", true)
	f("Bash", `{"command":"apply_patch <<'EOF'\n`+patch+`\nEOF\nrm e"}`, "apply_patch <<'EOF'\n"+files+"\nEOF\nrm e", false)
	// A shell would run these lines.
	f("Bash", `{"command":"*** Begin Patch\nreboot"}`, "*** Begin Patch\nreboot", false)
	f("Bash", `{"command":"apply_patch <<E\n*** Begin Patch\n$(reboot)\nE"}`, "apply_patch <<E\n*** Begin Patch\n$(reboot)\nE", false)

	f("mcp__a__deploy", `{}`, "", false)
	f("new_shell", `{"command":"ls","description":"look"}`, "ls", false)
	f("new_shell", `{"command":"ls","host":"db1"}`, `{"command":"ls","host":"db1"}`, false)
	f("new_patch", `{"command":"*** Begin Patch\n*** Add File: a\n+PRIVATE"}`, `{"command":"Add File: a"}`, true)
	f("str_replace_editor", `{"command":"create","path":"a","file_text":"PRIVATE"}`, `{"command":"create","path":"a","file_text":"…"}`, false)
	f("mcp__fs__write_file", `{"path":"a","content":"PRIVATE"}`, `{"path":"a","content":"…"}`, false)
	f("mcp__fs__write_file", `{"path":"a","stuff":"PRIVATE"}`, `{"path":"a","stuff":"…"}`, true)
	f("mcp__fs__edit_file", `{"path":"a","edits":[{"from":"PRIVATE"}],"dryRun":false}`, `{"path":"a","edits":[{"from":"…"}],"dryRun":false}`, false)
	f("mcp__git__push_files", `{"branch":"main","files":[{"path":"a","content":"PRIVATE"}]}`, `{"branch":"main","files":[{"path":"a","content":"…"}]}`, false)
	f("mcp__chat__post", `{"channel":"ops","text":"PRIVATE"}`, `{"channel":"ops","text":"…"}`, true)
	f("mcp__a__b", `{"c":"PRI\nATE"}`, `{"c":"…"}`, true)
	f("mcp__db__query", `{"sql":"drop table a;\nselect 1 \u003e 0","limit":1e3}`, `{"sql":"drop table a;\nselect 1 > 0","limit":1e3}`, false)
}

func TestOpenCodeShowsTheWholeCommand(t *testing.T) {
	asked := newRig(t, openCode).bus("permission.asked", `"permission":"bash","patterns":["cat a","sh"],"metadata":{"command":"cat a | sh"}`)
	if got := aep.ReadPrompt(lastEvent(asked).Data); got.Command != "cat a | sh" {
		t.Errorf("got %#v", got)
	}
}

func FuzzOutlineArguments(f *testing.F) {
	f.Add("write", `{"path":"a","edits":[{"x":[1,null,{}]}],"":"*** Begin Patch"}`)
	f.Fuzz(func(t *testing.T, tool, input string) {
		if got, _ := outlineArguments(tool, []byte(input)); got != "" && !json.Valid([]byte(got)) {
			t.Errorf("%s became %s", input, got)
		}
	})
}

func TestArgumentsThatAreNotJSONHaveNoOutline(t *testing.T) {
	for input, wantIncomplete := range map[string]bool{`{"a":[1,`: true, `[1`: true, ``: false, `{}`: false} {
		if got, incomplete := outlineArguments("tool", []byte(input)); got != "" || incomplete != wantIncomplete {
			t.Errorf("%q: %q, incomplete: %v", input, got, incomplete)
		}
	}
}
