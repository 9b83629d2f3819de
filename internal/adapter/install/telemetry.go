package install

import (
	"cmp"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"

	"github.com/sluice-relay/sluice/internal/adapter/hooks"
)

// exportPath ends the URL of a tool's exports. The mark tells it from the URL of
// any other collector on loopback.
const exportPath = "/v1/logs" + urlMark

// Export says how a tool's telemetry reaches the adapter.
type Export struct {
	Address string // host and port
	Key     string // starts with keyPrefix
}

func (e Export) url() string { return "http://" + e.Address + exportPath }

// exporter edits the telemetry settings of one tool. Each text is a whole file.
type exporter struct {
	userFile  string            // beside the user's hooks
	others    []string          // patterns of further settings beside them
	project   []string          // settings of a project that some versions obey
	managed   []string          // patterns of an administrator's settings, in systemDir
	systemDir map[string]string // by operating system, with "" for all others
	restart   string            // how to make the tool read the settings
	variables []string          // that redirect or widen the export
	// dotenv is the file of variables, beside userFile, of a tool that sends even
	// its exports for loopback to a proxy.
	dotenv string

	// installed reports whether the telemetry goes to an adapter.
	installed func(text string) bool
	// conflict returns the name of a setting that is the user's own, or "".
	conflict func(text string) (string, error)
	add      func(text string, r *memo, e Export) (string, error)
	remove   func(text string, r *memo) (string, error)
}

// exporterOf returns the editor of a format, or nil if there is none.
func exporterOf(format hooks.TelemetryFormat) *exporter {
	switch format {
	case hooks.ClaudeEnv:
		return claudeExporter
	case hooks.CodexOTelTable:
		return codexExporter
	}
	return nil
}

// Telemetry is the place where a tool's telemetry is configured. That is always a
// file of the user, because the tools ignore such settings in a project.
type Telemetry struct {
	Path string // absolute

	user, hooks *Target
	others      []string // patterns of the other files to respect
	getenv      func(string) string
}

// LocateTelemetry returns the telemetry that goes with the target's hooks.
func (t *Target) LocateTelemetry(getenv func(string) string) (*Telemetry, error) {
	x := t.exporter
	if x == nil {
		return nil, fmt.Errorf("only Claude Code and Codex can be set up to report usage, not %s", t.Tool.Title)
	}
	user, err := Locate(t.Tool.Name, "", getenv)
	if err != nil {
		return nil, err
	}
	dir := filepath.Dir(user.Path)
	m := &Telemetry{Path: filepath.Join(dir, x.userFile), user: user, hooks: t, getenv: getenv}
	respect := func(dir string, patterns []string) {
		for _, pattern := range patterns {
			m.others = append(m.others, filepath.Join(dir, pattern))
		}
	}
	respect(cmp.Or(x.systemDir[runtime.GOOS], x.systemDir[""]), x.managed)
	respect(dir, x.others)
	if t.project {
		respect(filepath.Dir(t.Path), x.project)
	}
	return m, nil
}

// Restart says what the user must do before a change takes effect.
func (m *Telemetry) Restart() string { return m.user.exporter.restart }

// Installed reports whether the telemetry goes to an adapter.
func (m *Telemetry) Installed() bool {
	f, err := readFile(m.Path)
	return err == nil && m.user.exporter.installed(f.text)
}

// Conflict returns why the telemetry must stay as it is, or "". It never quotes a
// value, which may be a secret.
func (m *Telemetry) Conflict() string {
	x := m.user.exporter
	paths := []string{m.Path}
	for _, pattern := range m.others {
		entries, _ := os.ReadDir(filepath.Dir(pattern)) // most directories are missing
		for _, entry := range entries {
			if ok, _ := filepath.Match(filepath.Base(pattern), entry.Name()); ok {
				paths = append(paths, filepath.Join(filepath.Dir(pattern), entry.Name()))
			}
		}
	}
	for _, path := range paths {
		var name string
		f, err := readFile(path)
		if err == nil {
			name, err = x.conflict(f.text)
		}
		if err != nil {
			return fmt.Sprintf("%s cannot be read: %v", path, err)
		} else if name != "" {
			return path + " sets " + name
		}
	}
	for _, name := range x.variables {
		if value := m.getenv(name); value != "" && variableConflicts(name, value) {
			return "the environment sets " + name
		}
	}
	return ""
}

// Check returns why installed telemetry does not reach the adapter, or "".
func (m *Telemetry) Check(e Export) string {
	f, err := readFile(m.Path)
	if err != nil || !m.user.exporter.installed(f.text) {
		return ""
	}
	if strings.Contains(f.text, e.url()) && strings.Contains(f.text, e.Key) {
		return ""
	}
	return fmt.Sprintf(`the telemetry in %s has another adapter's address or key: run "sluice adapter install %s"`, m.Path, m.user.Tool.Name)
}

// Install plans pointing the telemetry at the adapter, to be applied after the
// change of the hooks.
func (m *Telemetry) Install(stateDir string, hooks *Change, e Export) (*Change, error) {
	x := m.user.exporter
	return m.plan(stateDir, hooks, func(c *Change) (err error) {
		c.byHand = func() string {
			text, _ := x.add("", &memo{Empty: map[string]string{}}, e) // nothing in an empty file conflicts
			return fmt.Sprintf("Merge this into %s, or into what generates it:\n\n%s\n", m.Path, text)
		}
		c.after, err = x.add(c.before.text, &c.memo, e)
		return err
	})
}

// Uninstall plans taking back what Install added, to be applied after the change
// of the hooks.
func (m *Telemetry) Uninstall(stateDir string, hooks *Change) (*Change, error) {
	x := m.user.exporter
	return m.plan(stateDir, hooks, func(c *Change) (err error) {
		c.byHand = removeByHand
		if x.installed(c.after) {
			c.after, err = x.remove(c.after, &c.memo)
		}
		return err
	})
}

func (m *Telemetry) plan(stateDir string, hooks *Change, edit func(*Change) error) (*Change, error) {
	f, err := readFile(m.Path)
	if err != nil {
		return nil, unchanged(m.Path, err)
	}
	c := m.user.newChange(stateDir, f)
	if f.path == hooks.before.path {
		c.before.text = hooks.after
		c.after = hooks.after
		c.memo = hooks.memo
	} else if c.memo.Created > 0 && filepath.Dir(f.path) == filepath.Dir(hooks.before.path) {
		c.memo.Created = max(c.memo.Created, hooks.memo.Created) // the last file takes the directory along
	}
	if err := edit(c); err != nil {
		return nil, unchanged(m.Path, err)
	}
	c.installs = m.user.hasEntries(c.after)
	return c, nil
}

// OtherHooks returns another file whose hooks also need the telemetry, or "".
func (m *Telemetry) OtherHooks(stateDir string) string {
	own, _ := readFile(m.hooks.Path)
	paths := []string{m.user.Path}
	memos, _ := os.ReadDir(filepath.Join(stateDir, memoDir))
	for _, entry := range memos {
		var r memo
		if text, err := os.ReadFile(filepath.Join(stateDir, memoDir, entry.Name())); err == nil && json.Unmarshal(text, &r) == nil && r.Path != "" {
			paths = append(paths, r.Path)
		}
	}
	for _, path := range paths {
		if f, err := readFile(path); err == nil && f.path != own.path && m.user.hasHooks(f.text) {
			return path
		}
	}
	return ""
}
