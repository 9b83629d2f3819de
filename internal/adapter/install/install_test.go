package install

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/adapter/hooks"
)

// rig is a target in an empty project directory.
type rig struct {
	*testing.T
	target         *Target
	project, state string
	endpoint       Endpoint
}

func newRig(t *testing.T, tool string) *rig {
	r := &rig{T: t, project: t.TempDir(), state: t.TempDir(), endpoint: Endpoint{
		Command: []string{"/opt/Jo's tools/sluice", "adapter", "hook", tool},
		Wait:    time.Minute,
	}}
	var err error
	r.target, err = Locate(tool, r.project, func(string) string { return "" })
	r.must(err)
	r.target.systemDir = t.TempDir()
	return r
}

func (r *rig) must(err error) {
	r.Helper()
	if err != nil {
		r.Fatal(err)
	}
}

func (r *rig) write(text string) {
	r.must(os.MkdirAll(filepath.Dir(r.target.Path), 0o700))
	r.must(os.WriteFile(r.target.Path, []byte(text), 0o600))
}

func (r *rig) read() string {
	text, err := os.ReadFile(r.target.Path)
	r.must(err)
	return string(text)
}

func (r *rig) want(text string) {
	r.Helper()
	if got := r.read(); got != text {
		r.Errorf("the file is %q, want %q", got, text)
	}
}

func (r *rig) wantError(err error, part string) {
	r.Helper()
	if err == nil || !strings.Contains(err.Error(), part) {
		r.Errorf("error %v, want %q", err, part)
	}
}

func (r *rig) apply(c *Change, err error) *Change {
	r.Helper()
	r.must(err)
	r.must(c.Apply())
	return c
}

func (r *rig) install() *Change   { return r.apply(r.target.Install(r.state, r.endpoint)) }
func (r *rig) uninstall() *Change { return r.apply(r.target.Uninstall(r.state)) }

// roundTrip installs, updates and uninstalls, and expects the original text.
func (r *rig) roundTrip(text string) {
	r.write(text)
	if r.install().Empty() || !r.install().Empty() {
		r.Errorf("%q: only the first installation must change the file", text)
	}
	if json.Valid([]byte(text)) && !json.Valid([]byte(r.read())) {
		r.Errorf("%q became invalid JSON: %s", text, r.read())
	}
	r.endpoint.Command[0] = strings.TrimSuffix(r.endpoint.Command[0], "-moved") + "-moved"
	r.install()
	if got, n := r.read(), strings.Count(r.read(), "adapter hook"); n == 0 || strings.Count(got, "-moved' adapter hook") != n {
		r.Errorf("%q: the command was not updated: %s", text, got)
	}
	r.uninstall()
	r.want(text)
}

func TestUninstallRestoresEveryByte(t *testing.T) {
	for _, text := range []string{
		"", " \n", "{}", "{ }\n", "{\n}\n", "\ufeff", "\ufeff{\"a\":1}", "// none yet", "{} // end",
		`{"hooks":{}}`, `{"hooks":{ "Stop":[ ] },"a":1e3 }`, `{"hooks":{"Other":[],"enabled":true}}`,
		"{\r\n\t\"hooks\": {},\r\n\t\"a\": \"\\u00e9\"\r\n}\r\n", "{\n  \"a\": 1 // why \r\n}", "{\n  \"a\": 1 , // why\n}",
		"{/* c */}", "{\n/* http://a */}", "{\"a\":1 /* http://a */}", "{\n \"hooks\": { // later\n }\n}", `{"hooks":{"Stop":[{"hooks":[]},],},}`,
		`{"hooks":{"Stop":[{"hooks":[{"type":"http","url":"http://127.0.0.1:1/hooks/claude-code"}]}]}}`,
	} {
		newRig(t, "claude-code").roundTrip(text)
	}
}

func FuzzRoundTrip(f *testing.F) {
	f.Add("{\"hooks\": {\"Stop\": [1, /* a */ ]} // b\n}")
	f.Fuzz(func(t *testing.T, text string) {
		r := newRig(t, "claude-code")
		r.write(text)
		if _, err := r.target.Install(r.state, r.endpoint); err == nil && !strings.Contains(text, "adapter hook") {
			r.roundTrip(text)
		}
	})
}

func TestEachToolGetsItsFormatAndNothingIsLeft(t *testing.T) {
	for tool, want := range map[string]string{
		"claude-code": `"SessionEnd":[{"hooks":[{"type":"command","command":"export GODEBUG=; test -x sluice || exit 0; exec sluice adapter hook claude-code --may-wait 3s","timeout":3}]}]`,
		"codex":       `"SessionStart":[{"hooks":[{"type":"command","command":"GODEBUG= sluice adapter hook codex --may-wait 10s","timeout":10}]}]`,
		"gemini-cli":  `"AfterTool":[{"hooks":[{"type":"command","command":"GODEBUG= sluice adapter hook gemini-cli --may-wait 3s","timeout":3000}]}]`,
		"qwen-code":   `"PermissionRequest":[{"hooks":[{"type":"command","command":"GODEBUG= sluice adapter hook qwen-code --may-wait 1m","timeout":60000`,
		"vscode":      `"Stop":[{"type":"command","command":"export GODEBUG=; test -x sluice || exit 0; exec sluice adapter hook vscode --may-wait 3s","timeout":3}]`,
	} {
		t.Run(tool, func(t *testing.T) {
			r := newRig(t, tool)
			r.endpoint.Command[0], r.target.windows = "sluice", false
			r.install()
			compact, err := json.Marshal(json.RawMessage(r.read()))
			if got := string(compact); err != nil || !strings.Contains(got, want) || strings.Contains(got, "Worktree") {
				t.Errorf("installed %s (%v), want %s and no worktree hooks", got, err, want)
			}
			if r.uninstall().Empty() || !r.uninstall().Empty() {
				t.Error("only the first removal must change the file")
			}
			if left, _ := os.ReadDir(r.project); len(left) > 0 {
				t.Errorf("left behind: %v", left)
			}
		})
	}
}

func TestInstallFollowsIndentationAndLineEndings(t *testing.T) {
	r := newRig(t, "codex")
	r.write("{\r\n\t\"description\": \"mine\"\r\n}")
	r.install()
	const head = "{\r\n\t\"description\": \"mine\",\r\n\t\"hooks\": {\r\n\t\t\"SessionStart\": [\r\n\t\t\t{"
	if got := r.read(); !strings.HasPrefix(got, head) || !strings.HasSuffix(got, "}\r\n\t\t]\r\n\t}\r\n}") {
		t.Errorf("installed %q", got)
	}
}

func TestLaterChangesSurvive(t *testing.T) {
	r := newRig(t, "claude-code")
	r.install()
	compact, err := json.Marshal(json.RawMessage(r.read()))
	r.must(err)
	const mine = `{"type":"command","command":"sluice adapter hook claude-code | tee log"}`
	text := strings.Replace(string(compact), `"Stop":[{"hooks":[`, `"Stop":[{"hooks":[`+mine+",", 1)
	r.write(strings.TrimSuffix(text, "}") + `,"env":{}}`)
	if !r.install().Empty() {
		t.Error("reformatted hooks were installed again")
	}
	r.uninstall()
	r.want(`{"hooks":{"Stop":[{"hooks":[` + mine + `]}]},"env":{}}`)
}

func TestRemovalKeepsALineCommentClosed(t *testing.T) {
	r := newRig(t, "codex")
	r.write("{\"hooks\":{\"Stop\":[ // c\n{\"command\":\"s adapter hook codex\"},1\n]}}")
	r.uninstall()
	r.want("{\"hooks\":{\"Stop\":[ // c\n1\n]}}")
}

func TestUninstallWithoutMemo(t *testing.T) {
	r := newRig(t, "codex")
	r.install()
	r.state = t.TempDir()
	r.uninstall()
	r.want("{}\n")
}

func TestInvalidSettingsAreRefused(t *testing.T) {
	for text, want := range map[string]string{
		"{\n\"a\":1\n\"b\":2}":              "invalid JSON: line 3, column 1",
		`{"a":`:                             "invalid JSON",
		`[]`:                                "must be a JSON object",
		`{"hooks":[]}`:                      `line 1: "hooks" must be an object`,
		`{"hooks":{"Stop":{}}}`:             `"Stop" must be an array`,
		"{\"hooks\":{},\n\"hooks\":{}}":     `line 2: "hooks" appears twice`,
		"\xff\xfe{\x00}\x00":                "save it as UTF-8",
		strings.Repeat("[", maxBrackets+1):  "arrays and objects (fixed limit)",
		strings.Repeat(" ", maxFileBytes+1): "bytes (fixed limit)",
	} {
		r := newRig(t, "codex")
		r.write(text)
		_, err := r.target.Install(r.state, r.endpoint)
		r.wantError(err, want)
	}
}

func TestApplyRefusesAChangedOrReadOnlyFile(t *testing.T) {
	r := newRig(t, "codex")
	c, err := r.target.Install(r.state, r.endpoint)
	r.must(err)
	r.write("{}")
	r.wantError(c.Apply(), "changed by another program")
	r.write("")
	r.must(os.Chmod(r.target.Path, 0o400))
	r.wantError(c.Apply(), "read-only")
	r.want("")
}

func TestLinksAndModesSurvive(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("needs symbolic links and modes")
	}
	r := newRig(t, "claude-code")
	linked := filepath.Join(r.project, "dotfile")
	r.must(os.Mkdir(filepath.Dir(r.target.Path), 0o700))
	r.must(os.Symlink("../dotfile", r.target.Path))
	r.install()
	r.uninstall()
	if _, err := os.Stat(linked); !os.IsNotExist(err) {
		t.Errorf("the target of a dangling link was left behind: %v", err)
	}
	r.write("{}")
	r.must(os.Chmod(linked, 0o664))
	r.roundTrip("{}")
	_, err := os.Readlink(r.target.Path)
	r.must(err)
	if info, err := os.Stat(linked); err != nil || info.Mode() != 0o664 {
		t.Errorf("the mode changed: %v, %v", info, err)
	}
}

func TestWarningsAndSafeDiff(t *testing.T) {
	r := newRig(t, "claude-code")
	r.write("{\"disableAllHooks\": true /* \x1b[2J */, \"a\": \"Bearer k\"}")
	c := r.install()
	got := c.Diff() + strings.Join(c.Notes, "\n")
	for _, want := range []string{"/* ?[2J */", "Bearer (hidden)", "no hook runs", "has comments", "do not commit"} {
		if !strings.Contains(got, want) {
			t.Errorf("missing %q in %s", want, got)
		}
	}
}

func TestUserSettingsPaths(t *testing.T) {
	dir := t.TempDir()
	for _, c := range []struct{ tool, variable, want string }{
		{"claude-code", "CODEX_HOME", ".claude/settings.json"},
		{"claude-code", "CLAUDE_CONFIG_DIR", "other/settings.json"},
		{"codex", "CLAUDE_CONFIG_DIR", ".codex/hooks.json"},
		{"codex", "CODEX_HOME", "other/hooks.json"},
		{"gemini-cli", "GEMINI_CLI_HOME", "other/.gemini/settings.json"},
	} {
		env := map[string]string{"HOME": dir, "USERPROFILE": dir, c.variable: filepath.Join(dir, "other")}
		got, err := Locate(c.tool, "", func(name string) string { return env[name] })
		if err != nil || got.Path != filepath.Join(dir, c.want) {
			t.Errorf("%v: got %v, %v", c, got, err)
		}
	}
}

func TestCommandsAreQuoted(t *testing.T) {
	for tool, want := range map[string]string{
		"codex":       `& 'C:/Jo''s tools/sluice.exe' adapter`,
		"claude-code": `'C:/Jo'\''s tools/sluice.exe' adapter`,
	} {
		target := Target{Tool: hooks.Lookup(tool), windows: true}
		if got := target.shell().line(`C:\Jo's tools\sluice.exe`, "adapter"); got != want {
			t.Errorf("%s: got %s, want %s", tool, got, want)
		}
	}
	if runtime.GOOS != "windows" {
		const path = `/a b/it's "$HOME" \ é;*`
		got, err := exec.Command("sh", "-c", shell{}.line("printf", "%s", path)).Output()
		if err != nil || string(got) != path {
			t.Errorf("the shell read %q, %v", got, err)
		}
	}
}
