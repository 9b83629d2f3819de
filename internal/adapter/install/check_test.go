package install

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/adapter/hooks"
)

// newUserRig is like newRig for the user's file. The home directory is r.project.
func newUserRig(t *testing.T, tool string) *rig {
	r := newRig(t, tool)
	system := r.target.systemDir
	var err error
	r.target, err = Locate(tool, "", homeAt(r.project))
	r.must(err)
	r.target.systemDir = system
	return r
}

func homeAt(dir string) func(string) string {
	return func(name string) string { return map[string]string{"HOME": dir, "USERPROFILE": dir}[name] }
}

func (r *rig) put(path, text string) {
	r.must(os.MkdirAll(filepath.Dir(path), 0o700))
	r.must(os.WriteFile(path, []byte(text), 0o700))
}

// wantWarning expects a part of Check's warnings, or none if want is "".
func (r *rig) wantWarning(want string) {
	r.Helper()
	if got := strings.Join(r.target.Check(r.state, ""), "\n"); (got == "") != (want == "") || !strings.Contains(got, want) {
		r.Errorf("%s: got %q, want %q", r.target.Tool.Name, got, want)
	}
}

// installByName installs hooks whose program Check does not look for.
func (r *rig) installByName() *Change {
	r.endpoint.Command[0] = "sluice"
	return r.install()
}

// R2024, R2025.
func TestCheckFindsHooksThatAreGone(t *testing.T) {
	for _, tool := range Tools() {
		r := newRig(t, tool)
		r.wantWarning("")
		r.installByName()
		r.wantWarning("")
		r.write(strings.Replace(r.read(), `"SessionStart"`, `"Other"`, 1))
		r.wantWarning(`are gone (SessionStart): run "sluice adapter install ` + tool + " --project ")
		r.write(`{"model":`)
		r.wantWarning("cannot be read: invalid JSON")
		r.must(os.Remove(r.target.Path))
		r.wantWarning("if you removed them")
		r.uninstall()
		r.wantWarning("")
	}
	r := newUserRig(t, "claude-code")
	r.endpoint.AllowSay, r.endpoint.Version = true, "9.0.0"
	r.installByName()
	r.write(strings.ReplaceAll(r.read(), " --rewake", ""))
	r.wantWarning("background Stop")
}

// R2023, R2025.
func TestHooksOfAnEarlierVersionAreNotMissing(t *testing.T) {
	for _, tool := range Tools() {
		r := newUserRig(t, tool)
		r.installByName()
		later := *r.target.Tool
		later.Hooks = append(slices.Clone(later.Hooks), hooks.Hook{Name: "New"})
		r.target.Tool = &later
		r.wantWarning("")
		r.must(os.RemoveAll(filepath.Join(r.state, intentDir))) // 1.0.0 wrote none
		r.wantWarning("")
		r.write("{}")
		r.wantWarning("are gone")
		r.uninstall()
		r.wantWarning("")
	}
}

func TestTelemetryOfAProjectDoesNotMeanHooksForTheUser(t *testing.T) {
	user, project := newUserRig(t, "claude-code"), newRig(t, "claude-code")
	project.state = user.state
	m, err := project.target.LocateTelemetry(homeAt(user.project))
	project.must(err)
	project.apply(m.Install(project.state, project.installByName(), testExport))
	user.wantWarning("")
}

// R2025.
func TestOtherProjectsAreKnownWhileTheyExist(t *testing.T) {
	r := newRig(t, "codex")
	known := func() bool {
		return slices.ContainsFunc(Known(r.state, homeAt(t.TempDir())), func(k *Target) bool { return k.Path == r.target.Path })
	}
	r.install()
	if !known() {
		t.Error("the project is not known")
	}
	r.must(os.RemoveAll(r.project))
	if known() {
		t.Error("a deleted project is known")
	}
}

// R2026.
func TestSettingsThatTurnHooksOff(t *testing.T) {
	// files alternates paths and texts.
	f := func(tool, want string, files ...string) {
		t.Helper()
		r, home := newRig(t, tool), t.TempDir()
		r.target.getenv = homeAt(home)
		places := strings.NewReplacer("~", home, "PROJECT", r.project, "SYSTEM", r.target.systemDir)
		for pair := range slices.Chunk(files, 2) {
			r.put(places.Replace(pair[0]), pair[1])
		}
		notes := strings.Join(r.installByName().Notes, "\n")
		if strings.Contains(notes, "Warning") != (want != "") || !strings.Contains(notes, want) {
			t.Errorf("%v: install says %q, want %q", files, notes, want)
		}
		r.wantWarning(want)
	}
	const off, on = `{"disableAllHooks": true}`, `{"disableAllHooks": false}`
	f("claude-code", "settings.json sets disableAllHooks to true", "~/.claude/settings.json", off)
	f("claude-code", "disableAllHooks", "~/.claude/settings.json", on, "PROJECT/.claude/settings.json", off)
	f("claude-code", "", "~/.claude/settings.json", off, "PROJECT/.claude/settings.local.json", on)
	f("claude-code", "b.json", "SYSTEM/managed-settings.d/a.json", on, "SYSTEM/managed-settings.d/b.json", off)
	f("claude-code", "allowManagedHooksOnly", "SYSTEM/managed-settings.json", `{"allowManagedHooksOnly": true}`)
	f("claude-code", "", "~/.claude/settings.json", `{"allowManagedHooksOnly": true, "disableAllHooks": {}}`)
	f("claude-code", "strictPluginOnly", "SYSTEM/managed-settings.json", `{"strictPluginOnlyCustomization": ["hooks"]}`)
	f("claude-code", "", "SYSTEM/managed-settings.json", `{"strictPluginOnlyCustomization": ["mcp"]}`)
	f("codex", "config.toml sets features.hooks to false", "~/.codex/config.toml", "[features]\nhooks = false")
	f("codex", "features.codex_hooks", "~/.codex/config.toml", "features.codex_hooks = false")
	f("codex", "", "~/.codex/config.toml", "features = {hooks = true, codex_hooks = false}", "SYSTEM/config.toml", "features.hooks = false")
	f("codex", "", "~/.codex/config.toml", "features = [")
	f("codex", "allow_managed_hooks_only", "SYSTEM/requirements.toml", "allow_managed_hooks_only = true")
	f("gemini-cli", "hooksConfig.enabled", "~/.gemini/settings.json", `{"hooksConfig": {"enabled": false}} // why`)
	f("gemini-cli", "(SessionStart)", "~/.gemini/settings.json", `{"hooksConfig": {"disabled": [{}, "GODEBUG= sluice adapter hook gemini-cli --may-wait 10s"]}}`)
	f("qwen-code", "disableAllHooks", "SYSTEM/settings.json", off, "~/.qwen/settings.json", on)
	f("vscode", "chat.useHooks", "PROJECT/.vscode/settings.json", `{"chat.useHooks": false}`)
	f("claude-code", "has comments", "PROJECT/.claude/settings.local.json", "{} // why")

	r := newRig(t, "claude-code")
	r.installByName()
	for value, want := range map[string]string{"1": "sets CLAUDE_CODE_SAFE_MODE", "0": ""} {
		r.target.getenv = func(name string) string { return map[string]string{"CLAUDE_CODE_SAFE_MODE": value}[name] }
		r.wantWarning(want)
	}
}

// R2026, R2027.
func TestCodexTrustsAndTurnsOffSingleHooks(t *testing.T) {
	r := newUserRig(t, "codex")
	r.write(`{"hooks":{"PreToolUse":[{"hooks":[{"command":"mine"}]},{"hooks":[{"command":"s adapter hook codex"}]}]}}`)
	f := func(place, state string, untrusted bool, want string) {
		t.Helper()
		r.put(r.target.userFile("config.toml"), fmt.Sprintf("[hooks.state.%q]\n%s", r.target.Path+":pre_tool_use:"+place, state))
		r.wantWarning(want)
		if got := r.target.Untrusted(); (got != "") != untrusted {
			t.Errorf("%s with %s: got %q", place, state, got)
		}
	}
	f("0:0", "trusted_hash = 'a'\nenabled = false", true, "")
	f("1:0", "trusted_hash = 'a'", false, "")
	f("1:0", "trusted_hash = 'a'\nenabled = false", false, "(PreToolUse): turn them on")
}
