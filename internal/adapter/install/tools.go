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
	UserDir, UserFile string // below the home directory
	ProjectFile       string
	HomeVariable      string // replaces the home directory
	DirVariable       string // replaces the home directory and UserDir

	Flat         bool // lists handlers without matcher groups
	Milliseconds bool // the unit of timeouts, otherwise seconds
	Strict       bool // documents plain JSON only
	GitBash      bool // runs commands with bash on Windows, not PowerShell
	NamesShell   bool // must be told to use PowerShell

	program   string // the command that starts the tool, if it has one
	versioned bool   // a hook depends on the program's version
	NextStep  string
	Telemetry TelemetryFormat
}

// TelemetryFormat is the way in which a tool's settings configure its telemetry.
type TelemetryFormat int

// The formats that an installation can edit.
const (
	NoTelemetry    TelemetryFormat = iota // it cannot be pointed at the adapter
	ClaudeEnv                             // variables in "env" of settings.json
	CodexOTelTable                        // a table in config.toml
)

var layouts = map[string]layout{
	"claude-code": {
		UserDir: ".claude", UserFile: "settings.json", DirVariable: "CLAUDE_CONFIG_DIR",
		ProjectFile: ".claude/settings.local.json", Strict: true, GitBash: true, program: "claude", versioned: true, Telemetry: ClaudeEnv,
	},
	"codex": {
		program: "codex", UserDir: ".codex", UserFile: "hooks.json", DirVariable: "CODEX_HOME",
		ProjectFile: ".codex/hooks.json", Strict: true, Telemetry: CodexOTelTable,
		NextStep: "Codex distrusts a hook after any change, and \"codex exec\" then skips it without a message. " +
			"Start Codex, type /hooks and trust each one.",
	},
	"gemini-cli": {
		program: "gemini", UserDir: ".gemini", UserFile: "settings.json", HomeVariable: "GEMINI_CLI_HOME",
		ProjectFile: ".gemini/settings.json", Milliseconds: true,
	},
	"qwen-code": {
		program: "qwen", UserDir: ".qwen", UserFile: "settings.json", DirVariable: "QWEN_HOME",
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

	layout
	exporter *exporter // nil if the telemetry cannot be pointed at the adapter
	project  bool
	windows  bool
}

// Locate returns a tool's settings file for a project directory, or for the
// user if project is "".
func Locate(tool, project string, getenv func(string) string) (*Target, error) {
	l, known := layouts[tool]
	t := &Target{Tool: hooks.Lookup(tool), layout: l, exporter: exporterOf(l.Telemetry), project: project != "", windows: runtime.GOOS == "windows"}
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
