package install

import (
	"os"
	"os/exec"
	"runtime"
	"strings"
	"testing"
)

// Covers R4975. The hook's program is this test's, so it has the real runtime.
func TestHookStartsDespiteARemovedGODEBUG(t *testing.T) {
	program, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"sh", "bash", "zsh", "fish", "pwsh"} {
		t.Run(name, func(t *testing.T) {
			if _, err := exec.LookPath(name); err != nil {
				t.Skip(err)
			}
			home := t.TempDir()
			f := func(line, variable string, wantStart bool) {
				t.Helper()
				cmd := exec.Command(name, "-c", line)
				cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "HOME=" + home, "POWERSHELL_TELEMETRY_OPTOUT=1", "POWERSHELL_UPDATECHECK=Off", variable}
				out, err := cmd.CombinedOutput()
				started := err == nil && strings.TrimSpace(string(out)) == "TestHookStartsDespiteARemovedGODEBUG"
				if started != wantStart || strings.Contains(string(out), "removed GODEBUG") == wantStart {
					t.Errorf("%s with %s: %v: %s", line, variable, err, out)
				}
			}
			s := shell{powerShell: name == "pwsh", windows: runtime.GOOS == "windows"}
			words := []string{program, "-test.list=^TestHookStartsDespite"}
			f(s.hookLine(words...), "GODEBUG=tlskyber=0", true)
			f(s.guardedLine(words...), "GODEBUG=tlskyber=0", true)
			f(s.hookLine(words...), "OTHER=1", true)
			f(s.line(words...), "GODEBUG=tlskyber=0", false)
		})
	}
}

// Covers R3065, R4975. On Windows, VS Code and Cursor run Claude Code's hooks in PowerShell.
func TestHookForGitBashAlsoRunsInPowerShell(t *testing.T) {
	line := shell{windows: true}.hookLine("printenv", "GODEBUG")
	for name, want := range map[string]string{"bash": "", "pwsh": "http2client=0"} {
		t.Run(name, func(t *testing.T) {
			for _, program := range []string{name, "printenv"} {
				if _, err := exec.LookPath(program); err != nil {
					t.Skip(err)
				}
			}
			cmd := exec.Command(name, "-c", line)
			cmd.Env = append(os.Environ(), "HOME="+t.TempDir(), "POWERSHELL_TELEMETRY_OPTOUT=1", "POWERSHELL_UPDATECHECK=Off", "GODEBUG=http2client=0")
			if out, err := cmd.Output(); err != nil || strings.TrimSpace(string(out)) != want {
				t.Errorf("%s: got %q and %v, want %q", line, out, err, want)
			}
		})
	}
}

// Covers R2023, R4975.
func TestOnlyAddedHooksClearGODEBUG(t *testing.T) {
	f := func(r *rig) {
		t.Helper()
		r.install()
		added := r.read()
		if strings.Count(added, "GODEBUG") != strings.Count(added, " adapter hook ") || !r.install().Empty() {
			t.Errorf("installed %s", added)
		}
		released := strings.NewReplacer("GODEBUG= ", "", "export GODEBUG=; ", "", "Remove-Item Env:GODEBUG -ErrorAction Ignore; ", "").Replace(added)
		r.write(released)
		if c := r.install(); !c.Empty() || strings.Contains(c.ByHand(), "GODEBUG=") || strings.Contains(c.ByHand(), "Env:") {
			t.Errorf("existing hooks change: %s%s", c.Diff(), c.ByHand())
		}
		r.endpoint.Command[0] += "-moved"
		r.install()
		if got := r.read(); !strings.Contains(got, "-moved") || strings.Contains(got, "GODEBUG") {
			t.Errorf("existing hooks became %s", got)
		}
		for _, text := range []string{released, added} {
			r.write(text)
			r.uninstall()
			if r.target.Installed() || (exists(r.target.Path) && strings.Contains(r.read(), "adapter hook")) {
				t.Errorf("left behind: %s", r.read())
			}
		}
	}
	for _, tool := range Tools() {
		for _, system := range []struct{ windows, lacksGitBash bool }{{false, false}, {true, false}, {true, true}} {
			for _, r := range []*rig{newRig(t, tool), newUserRig(t, tool)} {
				r.target.windows, r.target.lacksGitBash = system.windows, system.lacksGitBash
				r.endpoint.AllowSay, r.endpoint.Words, r.endpoint.Version = true, true, "9.0.0"
				f(r)
			}
		}
	}
}

// Covers R4975.
func TestHookAddedBesideAnExistingOneClearsGODEBUG(t *testing.T) {
	r := newUserRig(t, "claude-code")
	r.put(r.target.Path, `{"hooks":{"SessionEnd":[`+httpHook+`],"Stop":[{"hooks":[{"command":"s adapter hook claude-code"}]}]}}`)
	r.install()
	got := r.installed(r.read())
	for event, want := range map[string]bool{"Stop": false, "SessionEnd": true, "SessionStart": true} {
		if len(got[event]) != 1 || strings.Contains(got[event][0].Command, "GODEBUG") != want {
			t.Errorf("%s has %v", event, got[event])
		}
	}
}
