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

// layout says where and how a tool stores its hooks.
type layout struct {
	userDir, userFile string // below the home directory
	projectFile       string
	homeVariable      string // replaces the home directory
	dirVariable       string // replaces the home directory and userDir

	flat         bool // lists handlers without matcher groups
	milliseconds bool // the unit of timeouts, otherwise seconds
	strict       bool // documents plain JSON only
	gitBash      bool // runs commands with bash on Windows, not PowerShell
	namesShell   bool // must be told to use PowerShell

	program   string // the command that starts the tool, if it has one
	versioned bool   // a hook depends on the program's version
	nextStep  string
	exporter  *exporter // nil if the telemetry cannot be pointed at the adapter
}

var layouts = map[string]layout{
	"claude-code": {
		userDir: ".claude", userFile: "settings.json", dirVariable: "CLAUDE_CONFIG_DIR",
		projectFile: ".claude/settings.local.json", strict: true, gitBash: true, program: "claude", versioned: true, exporter: claudeExporter,
	},
	"codex": {
		program: "codex", userDir: ".codex", userFile: "hooks.json", dirVariable: "CODEX_HOME",
		projectFile: ".codex/hooks.json", strict: true, exporter: codexExporter,
		nextStep: "Codex distrusts a hook after any change, and \"codex exec\" then skips it without a message. " +
			"Start Codex, type /hooks and trust each one.",
	},
	"gemini-cli": {
		program: "gemini", userDir: ".gemini", userFile: "settings.json", homeVariable: "GEMINI_CLI_HOME",
		projectFile: ".gemini/settings.json", milliseconds: true,
	},
	"qwen-code": {
		program: "qwen", userDir: ".qwen", userFile: "settings.json", dirVariable: "QWEN_HOME",
		projectFile: ".qwen/settings.json", milliseconds: true, namesShell: true,
	},
	"vscode": {
		userDir: ".copilot/hooks", userFile: "sluice.json",
		projectFile: ".github/hooks/sluice.json", flat: true,
	},
}

// Tools returns the sorted names of the tools whose hooks can be installed.
func Tools() []string { return slices.Sorted(maps.Keys(layouts)) }

// Target is one settings file of one tool.
type Target struct {
	Tool *hooks.Tool
	Path string // absolute

	layout
	project bool
	windows bool
}

// Locate returns a tool's settings file for a project directory, or for the
// user if project is "".
func Locate(tool, project string, getenv func(string) string) (*Target, error) {
	l, known := layouts[tool]
	t := &Target{Tool: hooks.Lookup(tool), layout: l, project: project != "", windows: runtime.GOOS == "windows"}
	if !known || t.Tool == nil {
		return nil, fmt.Errorf("cannot install hooks for %q; choose one of %s", tool, strings.Join(Tools(), ", "))
	}
	homeVariable := "HOME"
	if t.windows {
		homeVariable = "USERPROFILE"
	}
	switch home := cmp.Or(getenv(l.homeVariable), getenv(homeVariable)); {
	case t.project:
		t.Path = filepath.Join(project, l.projectFile)
	case getenv(l.dirVariable) != "":
		t.Path = filepath.Join(getenv(l.dirVariable), l.userFile)
	case home != "":
		t.Path = filepath.Join(home, l.userDir, l.userFile)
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
	if t.strict && !d.root.value.IsStandard() {
		notes = append(notes, "Warning: the file has comments or trailing commas, which "+t.Tool.Title+" may reject.")
	}
	for _, n := range d.root.members("disableAllHooks") {
		if d.source(n) == "true" {
			notes = append(notes, `Warning: no hook runs while "disableAllHooks" is true in this file.`)
		}
	}
	if t.project {
		notes = append(notes, "The hooks only work on this machine, so do not commit "+t.projectFile+" with them.")
	}
	if t.nextStep != "" {
		notes = append(notes, t.nextStep)
	}
	return notes
}
