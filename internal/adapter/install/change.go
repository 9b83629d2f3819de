package install

import (
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"

	"github.com/aymanbagabas/go-udiff"

	"github.com/sluice-relay/sluice/internal/client"
	"github.com/sluice-relay/sluice/internal/lib/platform"
	"github.com/sluice-relay/sluice/internal/lib/termsafe"
)

const memoDir = "installed"

// memo records what uninstalling cannot tell from the settings file.
type memo struct {
	// Created counts the missing path elements: 1 for the file alone, 2 with its
	// directory, and so on.
	Created int               `json:"created"`
	Seed    string            `json:"seed"`  // appended to a file without a value
	Empty   map[string]string `json:"empty"` // the text of empty containers, by path

	Path string   `json:"path,omitempty"` // of the file; earlier versions left it out
	Kept []string `json:"kept,omitempty"` // telemetry variables that the user had set
}

// Change is a planned edit of a settings file.
type Change struct {
	Notes []string // what the user should know once it is applied

	before   file
	after    string
	installs bool          // the file has entries of ours afterwards
	byHand   func() string // what to do if the file cannot be written
	record   func() error  // saves or drops the intent
	memo     memo
	memoPath string
}

// Install plans adding the hooks, or updating them.
func (t *Target) Install(stateDir string, endpoint Endpoint) (*Change, error) {
	return t.plan(stateDir, func(c *Change, e editor) error {
		err := e.install(endpoint)
		c.after, c.Notes = e.text, append(t.versionNotes(endpoint), t.notes(e.document)...)
		c.byHand = func() string { return e.byHand(endpoint) }
		var labels []string
		for _, hook := range t.Tool.Hooks {
			if endpoint.gets(hook) {
				labels = append(labels, hookLabel(hook.Name, hook.Rewakes))
			}
		}
		c.record = func() error { return t.saveIntent(stateDir, labels) }
		return err
	})
}

// Uninstall plans removing the hooks.
func (t *Target) Uninstall(stateDir string) (*Change, error) {
	return t.plan(stateDir, func(c *Change, e editor) error {
		err := e.removeAll(e.entries)
		c.after, c.byHand = e.unseeded(), removeByHand
		c.record = func() error { return t.dropIntent(stateDir, c.memoPath) }
		return err
	})
}

// byHand returns the installed entries as a settings file of their own. It leaves out the
// user's settings, which may include secrets.
func (e editor) byHand(endpoint Endpoint) string {
	d, _ := parse("{}\n")
	blank := editor{d, e.target, &memo{Empty: map[string]string{}}}
	for _, hook := range e.target.Tool.Hooks {
		if entries := e.entriesFor(hook); endpoint.gets(hook) && len(entries) > 0 {
			h := e.target.handler(hook, endpoint, commandOf(entries[0]))
			_ = blank.addHandler(hook, h) // nothing in an empty file conflicts
		}
	}
	return fmt.Sprintf("Merge this into %s, or into what generates it, in place of any earlier Sluice hooks:\n\n%s\n", e.target.Path, d.text)
}

func removeByHand() string { return `Remove the entries that the diff marks with "-".` + "\n" }

func (t *Target) plan(stateDir string, edit func(*Change, editor) error) (*Change, error) {
	f, err := readFile(t.Path)
	if err != nil {
		return nil, unchanged(t.Path, err)
	}
	d, seed, err := parseSettings(f.text)
	if err != nil {
		return nil, unchanged(t.Path, err)
	}
	c := t.newChange(stateDir, f)
	if seed != "" {
		c.memo.Seed = seed
	}
	if err := edit(c, editor{d, t, &c.memo}); err != nil {
		return nil, unchanged(t.Path, err)
	}
	c.installs = t.hasEntries(c.after)
	return c, nil
}

func unchanged(path string, err error) error {
	return fmt.Errorf("%s: %w; nothing was changed", path, err)
}

// newChange returns an empty change of one of the tool's files.
func (t *Target) newChange(stateDir string, f file) *Change {
	c := &Change{
		before: f, after: f.text,
		memo:     memo{Created: f.missing, Empty: map[string]string{}},
		memoPath: t.memoPath(stateDir, f),
	}
	if t.hasEntries(f.text) { // otherwise any memo is stale
		c.loadMemo()
	}
	c.memo.Path = f.path
	return c
}

func (t *Target) memoPath(stateDir string, f file) string {
	return filepath.Join(stateDir, memoDir, fmt.Sprintf("%s-%.8x.json", t.Tool.Name, sha256.Sum256([]byte(f.path))))
}

// hasEntries reports whether a file has our hooks or our telemetry settings.
func (t *Target) hasEntries(text string) bool {
	return t.hasHooks(text) || (t.exporter != nil && t.exporter.installed(text))
}

func (t *Target) hasHooks(text string) bool {
	d, _, err := parseSettings(text)
	return err == nil && len(editor{document: d, target: t}.entries()) > 0
}

// loadMemo ignores a lost or damaged memo, which costs only formatting.
func (c *Change) loadMemo() {
	var r memo
	if text, err := os.ReadFile(c.memoPath); err == nil && json.Unmarshal(text, &r) == nil && r.Empty != nil {
		c.memo = r
	}
}

// Empty reports whether the file stays as it is.
func (c *Change) Empty() bool { return c.after == c.before.text }

// proxyLogin matches a setting such as HTTPS_PROXY up to the last "@" of its value, which is
// in double or in single quotes. It captures all before the user.
var proxyLogin = regexp.MustCompile(`(?i)(proxy["']?\s*[:=]\s*)(?:("(?:\w+://)?)(?:[^"\\\n]|\\.)*|('(?:\w+://)?)[^'\n]*)@`)

// Diff returns the change as a unified diff that is safe for a terminal, with
// bearer tokens and the logins of proxies hidden.
func (c *Change) Diff() string {
	diff := udiff.Unified(c.before.path, c.before.path, c.before.text, c.after)
	diff = strings.NewReplacer("\r\n", "\n", "\t", "    ", byteOrderMark, "").Replace(diff)
	diff = regexp.MustCompile(`(["=])Bearer [^"\n]+"`).ReplaceAllString(diff, `${1}Bearer (hidden)"`)
	diff = proxyLogin.ReplaceAllString(diff, "${1}${2}${3}(hidden)@")
	lines := strings.Split(diff, "\n")
	for i, line := range lines {
		lines[i] = termsafe.Replace(line, '?')
	}
	return strings.Join(lines, "\n")
}

// ErrReadOnly means that the user must make the change: see [Change.ByHand].
var ErrReadOnly = errors.New("read-only")

// ByHand says exactly what to write if Apply cannot.
func (c *Change) ByHand() string { return c.byHand() }

// Apply writes the change, unless the file has changed since it was planned. It
// records which hooks the file is meant to have, even if the change is empty or
// left to the user.
func (c *Change) Apply() error {
	err := c.write()
	if c.record != nil && (err == nil || errors.Is(err, ErrReadOnly)) {
		return errors.Join(err, c.record())
	}
	return err
}

func (c *Change) write() error {
	if c.Empty() {
		return nil
	}
	now, err := readFile(c.before.path)
	switch {
	case err != nil:
		return fmt.Errorf("%s: %w", c.before.path, err)
	case now.text != c.before.text:
		return fmt.Errorf("%s was changed by another program; run the command again", now.path)
	case now.mode&0o200 == 0:
		return fmt.Errorf("%s is %w", now.path, ErrReadOnly)
	case c.installs:
		err = c.applyInstall()
	default:
		err = c.applyUninstall()
	}
	// A file that is mounted on its own cannot be replaced, and is busy.
	if errors.Is(err, fs.ErrPermission) || errors.Is(err, syscall.EROFS) || errors.Is(err, syscall.EBUSY) {
		return fmt.Errorf("%s is %w (%w)", now.path, ErrReadOnly, err)
	}
	return err
}

func (c *Change) applyInstall() error {
	if err := os.MkdirAll(filepath.Dir(c.memoPath), 0o700); err != nil {
		return err
	}
	text, _ := json.Marshal(c.memo) // only strings and integers
	if err := client.WriteFile(c.memoPath, text); err != nil {
		return err
	}
	return c.before.write(c.after)
}

func (c *Change) applyUninstall() (err error) {
	if c.after == "" && c.memo.Created > 0 {
		err = c.before.remove(c.memo.Created - 1)
	} else {
		err = c.before.write(c.after)
	}
	if err == nil {
		_ = platform.Remove(c.memoPath) // a stale memo is ignored
	}
	return err
}
