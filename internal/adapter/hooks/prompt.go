package hooks

import (
	"cmp"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/sluice-relay/sluice/codec/aep"
)

// targets names the argument that says what a well-known tool will do.
var targets = map[string][]string{
	"command":       {"Bash", "bash", "shell", "PowerShell", "run_shell_command", "exec_command"},
	"file_path":     {"Write", "Edit", "MultiEdit", "Read", "write_file", "edit", "replace", "read_file"},
	"notebook_path": {"NotebookEdit"},
	"url":           {"WebFetch", "web_fetch"},
	"plan":          {"ExitPlanMode", "exit_plan_mode"},
}

// promptFor returns the prompt of a permission for a command or another target.
func promptFor(tool, target string) aep.Prompt {
	p := aep.Prompt{Before: "Permission requested: " + tool, Command: target}
	if target != "" {
		p.Before += " — "
	}
	return p
}

// permissionPrompt says what a tool call will do, without the content of files.
func (c *call) permissionPrompt() aep.Prompt {
	name, input := c.toolName(), c.child("tool_input")
	title := name
	if member[bool](input, "dangerouslyDisableSandbox") {
		title += " outside the sandbox"
	}
	key := targetKey(name, input)
	target, incomplete := input.text(key), false
	switch patch := cmp.Or(input.text("command"), input.text("input"), input.text("patchText"), c.text("tool_input")); {
	case name == "apply_patch" && patch != "":
		target, incomplete = outlinePatch(patch)
	case key == "":
		target, incomplete = outlineArguments(name, c.payload["tool_input"])
	case key == "command" && c.mapper.tool.Name == "codex":
		target = withoutInlinePatch(target)
	}
	p := promptFor(title, target)
	p.Incomplete = incomplete
	if key == "" {
		return p
	}
	if dir := cmp.Or(input.text("workdir"), input.text("directory"), input.text("dir_path"), input.text("cwd")); dir != "" {
		p.After = " in " + dir
	}
	if description := input.text("description"); description != "" {
		p.After += " (" + description + ")"
	}
	return p
}

// targetKey returns the one argument that a question shows, or "" if any may
// matter. An unfamiliar tool has one only if it has no others.
func targetKey(tool string, input payload) string {
	others := len(input) - 1
	if input["description"] != nil {
		others--
	}
	for key, tools := range targets {
		value := input.text(key)
		alone := others == 0 && !strings.HasPrefix(tool, "mcp__") && !isPatch(value)
		if value != "" && (alone || slices.Contains(tools, tool)) {
			return key
		}
	}
	return ""
}

const patchStart = "*** Begin Patch"

func isPatch(s string) bool { return strings.HasPrefix(strings.TrimSpace(s), patchStart) }

// outlinePatch returns the lines of a Codex patch that name files. Codex accepts
// them with an indent, so a line of context that looks like one is shown too.
func outlinePatch(patch string) (outline string, incomplete bool) {
	var files []string
	for line := range strings.Lines(patch) {
		header, ok := strings.CutPrefix(strings.TrimSpace(line), "*** ")
		action, _, _ := strings.Cut(header, ":")
		if ok && slices.Contains([]string{"Add File", "Update File", "Delete File", "Move to"}, action) {
			files = append(files, header)
		}
	}
	if files == nil {
		return omitted(len(patch)), true
	}
	return strings.Join(files, "\n"), false
}

// withoutInlinePatch outlines the patch in "apply_patch <<'EOF'", if a shell
// can run none of it. The rest of the command stays.
func withoutInlinePatch(command string) string {
	head, rest, _ := strings.Cut(command, "\n")
	m := inlinePatch().FindStringSubmatch(head)
	if m == nil {
		return command
	}
	delimiter := strings.Trim(m[1], `'"`)
	end := strings.Index("\n"+rest+"\n", "\n"+delimiter+"\n")
	if end < 0 || !isPatch(rest[:end]) || delimiter == m[1] && strings.ContainsAny(rest[:end], "$`\\") {
		return command
	}
	outline, _ := outlinePatch(rest[:end])
	return head + "\n" + outline + "\n" + rest[end:]
}

var inlinePatch = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^(?:cd [\w./~-]+ && )?apply_?patch +<< ?(\w+|'\w+'|"\w+") *$`)
})
