package install

import (
	"cmp"
	"fmt"
	"maps"
	"path/filepath"
	"runtime"
	"slices"
	"strings"

	"github.com/sluice-relay/sluice/internal/adapter/hooks"
)

var layouts = map[string]hooks.Layout{
	"claude-code": {
		UserDir: ".claude", UserFile: "settings.json", DirVariable: "CLAUDE_CONFIG_DIR",
		ProjectFile: ".claude/settings.local.json", Strict: true, GitBash: true, Program: "claude", Versioned: true, Telemetry: hooks.ClaudeEnv,
	},
	"codex": {
		Program: "codex", UserDir: ".codex", UserFile: "hooks.json", DirVariable: "CODEX_HOME",
		ProjectFile: ".codex/hooks.json", Strict: true, Telemetry: hooks.CodexOTelTable,
		NextStep: "Codex distrusts a hook after any change, and \"codex exec\" then skips it without a message. " +
			"Start Codex, type /hooks and trust each one.",
	},
	"gemini-cli": {
		Program: "gemini", UserDir: ".gemini", UserFile: "settings.json", HomeVariable: "GEMINI_CLI_HOME",
		ProjectFile: ".gemini/settings.json", Milliseconds: true,
	},
	"qwen-code": {
		Program: "qwen", UserDir: ".qwen", UserFile: "settings.json", DirVariable: "QWEN_HOME",
		ProjectFile: ".qwen/settings.json", Milliseconds: true, NamesShell: true,
	},
	"vscode": {
		UserDir: ".copilot/hooks", UserFile: "sluice.json",
		ProjectFile: ".github/hooks/sluice.json", Flat: true,
	},
}

// Tools returns the sorted names of the tools whose hooks can be installed.
func Tools() []string { return slices.Sorted(maps.Keys(layouts)) }

// Target is one settings file of one tool.
type Target struct {
	Tool *hooks.Tool
	Path string // absolute

	hooks.Layout
	exporter *exporter // nil if the telemetry cannot be pointed at the adapter
	project  bool
	windows  bool
}

// Locate returns a tool's settings file for a project directory, or for the
// user if project is "".
func Locate(tool, project string, getenv func(string) string) (*Target, error) {
	l, known := layouts[tool]
	t := &Target{Tool: hooks.Lookup(tool), Layout: l, exporter: exporterOf(l.Telemetry), project: project != "", windows: runtime.GOOS == "windows"}
	if !known || t.Tool == nil {
		return nil, fmt.Errorf("cannot install hooks for %q; choose one of %s", tool, strings.Join(Tools(), ", "))
	}
	homeVariable := "HOME"
	if t.windows {
		homeVariable = "USERPROFILE"
	}
	switch home := cmp.Or(getenv(l.HomeVariable), getenv(homeVariable)); {
	case t.project:
		t.Path = filepath.Join(project, l.ProjectFile)
	case getenv(l.DirVariable) != "":
		t.Path = filepath.Join(getenv(l.DirVariable), l.UserFile)
	case home != "":
		t.Path = filepath.Join(home, l.UserDir, l.UserFile)
	default:
		return nil, fmt.Errorf("cannot find the settings of %s: %s is not set", t.Tool.Title, homeVariable)
	}
	if strings.HasPrefix(filepath.ToSlash(t.Path), "~/") {
		return nil, fmt.Errorf("%q starts with a ~ that the shell did not expand; use the full path", t.Path)
	}
	var err error
	t.Path, err = filepath.Abs(t.Path)
	return t, err
}

// notes returns what the user needs to know after installing.
func (t *Target) notes(d *document) (notes []string) {
	if t.Strict && !d.root.value.IsStandard() {
		notes = append(notes, "Warning: the file has comments or trailing commas, which "+t.Tool.Title+" may reject.")
	}
	for _, n := range d.root.members("disableAllHooks") {
		if d.source(n) == "true" {
			notes = append(notes, `Warning: no hook runs while "disableAllHooks" is true in this file.`)
		}
	}
	if t.project {
		notes = append(notes, "The hooks only work on this machine, so do not commit "+t.ProjectFile+" with them.")
	}
	if t.NextStep != "" {
		notes = append(notes, t.NextStep)
	}
	return notes
}
