package hooks

import (
	"cmp"
	"fmt"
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
	"notebook_path": {"NotebookEdit", "notebook_edit"},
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

// permissionPrompt says what a tool call will do. Only its diff has the content of files.
func (c *call) permissionPrompt() aep.Prompt {
	name, input := c.toolName(), c.child("tool_input")
	key := targetKey(name, input)
	target, incomplete := input.text(key), false
	change := cmp.Or(c.toolDiff, diffOfCall(name, input))
	switch patch := cmp.Or(input.text("command"), input.text("input"), input.text("patchText"), c.text("tool_input")); {
	case name == "apply_patch" && patch != "":
		target, incomplete = outlinePatch(patch)
		change = diffOfPatch(patch)
	case key == "":
		target, incomplete = outlineArguments(name, c.payload["tool_input"])
	case key == "command" && c.mapper.tool.Name == "codex":
		target, patch = withoutInlinePatch(target)
		change = diffOfPatch(patch)
	}
	p := promptFor(c.callInWords(input), target)
	p.Incomplete = incomplete
	if key == "plan" && slices.Contains(targets[key], name) {
		p.Format = aep.FormatMarkdown
	}
	c.addDiff(&p, change)
	if dir := c.dirOfCall(key, input); dir != "" {
		p.After = " in " + dir
	}
	description := input.text("description")
	if key == "url" { // the dialog of a fetch shows what the model wants from the page
		description = cmp.Or(description, input.text("prompt"))
	}
	if key != "" && description != "" {
		p.After += " (" + description + ")"
	}
	return p
}

// dirOfCall returns the folder that a question must name, or "". key is the call's
// targetKey. Codex and Claude Code give a command's folder only as the hook's cwd.
func (c *call) dirOfCall(key string, input payload) string {
	argument := cmp.Or(input.text("workdir"), input.text("directory"), input.text("dir_path"), input.text("cwd"))
	switch {
	case c.toolName() == "apply_patch":
		return c.dirOfPatch()
	case key == "command":
		return cmp.Or(argument, c.otherDir())
	case key == "":
		return "" // all arguments are shown
	}
	return argument
}

// dirOfPatch returns the folder that a patch's paths are relative to, unless it is the
// session's. For a patch in a shell command, only PreToolUse has it.
func (c *call) dirOfPatch() string {
	topic := c.toolTopic()
	for _, open := range slices.Backward(c.session.calls) {
		if open.topic == topic {
			return open.dir
		}
	}
	return c.otherDir()
}

// otherDir returns the hook's folder, unless the session started in it.
func (c *call) otherDir() string {
	if dir := c.text("cwd"); dir != c.session.Dir {
		return dir
	}
	return ""
}

// addDiff gives a prompt an edit's change, if there is one and it may leave.
func (c *call) addDiff(p *aep.Prompt, change string) {
	if c.mapper.options.Diffs {
		p.Diff = change
	} else {
		p.DiffWithheld = change != ""
	}
}

// callInWords says which tool is called, and by whom.
func (c *call) callInWords(input payload) string {
	words := c.toolName()
	if rest, isMCP := strings.CutPrefix(words, "mcp__"); isMCP {
		server, tool, found := strings.Cut(rest, "__")
		named := c.child("mcp_server").name("name") // may itself have "__"
		if after, ok := strings.CutPrefix(rest, named+"__"); ok {
			tool = after
		}
		if found {
			words = fmt.Sprintf("the tool %q of the MCP server %q", tool, cmp.Or(named, server))
		}
	}
	if member[bool](input, "dangerouslyDisableSandbox") {
		words += " outside the sandbox"
	}
	if c.origin.Extra == ExtraUnknown {
		words += ", perhaps with extra permissions"
	}
	if who := c.subagentInWords(); who != "" {
		words += ", for " + who
	}
	return words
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
// can run none of it. The rest of the command stays. patch is "" if there is none.
func withoutInlinePatch(command string) (outlined, patch string) {
	head, rest, _ := strings.Cut(command, "\n")
	m := inlinePatch().FindStringSubmatch(head)
	if m == nil {
		return command, ""
	}
	delimiter := strings.Trim(m[1], `'"`)
	end := strings.Index("\n"+rest+"\n", "\n"+delimiter+"\n")
	if end < 0 || !isPatch(rest[:end]) || (delimiter == m[1] && strings.ContainsAny(rest[:end], "$`\\")) {
		return command, ""
	}
	outline, _ := outlinePatch(rest[:end])
	return head + "\n" + outline + "\n" + rest[end:], rest[:end]
}

var inlinePatch = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^(?:cd [\w./~-]+ && )?apply_?patch +<< ?(\w+|'\w+'|"\w+") *$`)
})
