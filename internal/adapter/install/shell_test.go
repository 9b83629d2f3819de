package install

import (
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
)

// R2021, R2022. The lines for PowerShell run only where pwsh is on PATH.
func TestGuardHidesOnlyAMissingProgram(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("needs a script as the program")
	}
	for name, s := range map[string]shell{"sh": {}, "bash": {}, "pwsh": {powerShell: true}} {
		t.Run(name, func(t *testing.T) {
			if _, err := exec.LookPath(name); err != nil {
				t.Skip(err)
			}
			const odd = `Jo's ‘$HOME’ ‚[a]‛; é`
			program := filepath.Join(t.TempDir(), odd)
			f := func(wantCode int, wantOutput string) {
				t.Helper()
				cmd := exec.Command(name, "-c", s.guardedLine(program, odd, "--may-wait", "1d"))
				cmd.Env = append(os.Environ(), "HOME="+t.TempDir(), "POWERSHELL_TELEMETRY_OPTOUT=1", "POWERSHELL_UPDATECHECK=Off")
				cmd.Stdin = strings.NewReader("payload")
				out, _ := cmd.CombinedOutput()
				if code := cmd.ProcessState.ExitCode(); code != wantCode || string(out) != wantOutput {
					t.Errorf("%s: got %d and %q, want %d and %q", cmd, code, out, wantCode, wantOutput)
				}
			}
			f(0, "")
			if err := os.WriteFile(program, []byte("#!/bin/sh\necho \"$@\" $(cat) >&2; exit 2"), 0o700); err != nil {
				t.Fatal(err)
			}
			f(2, odd+" --may-wait 1d payload\n")
		})
	}
}

// R2021, R2023.
func TestOnlyTheFilesThatCopilotReadsAreGuarded(t *testing.T) {
	for _, tool := range Tools() {
		for _, r := range []*rig{newRig(t, tool), newUserRig(t, tool)} {
			r.install()
			want := tool == "vscode" || tool == "claude-code" && r.target.project
			if got := strings.Contains(r.read(), "exit 0"); got != want {
				t.Errorf("%s: guarded is %t, want %t", r.target.Path, got, want)
			}
		}
	}
	r := newRig(t, "claude-code")
	r.write(`{"hooks":{"Stop":[{"hooks":[{"command":"s adapter hook claude-code"}]}]}}`)
	r.install()
	if got := r.installed(r.read())["Stop"]; len(got) != 1 || !strings.Contains(got[0].Command, "exit 0") {
		t.Errorf("an earlier entry became %v", got)
	}
}

// R2022.
func TestClaudeCodeOnWindowsGetsItsShell(t *testing.T) {
	const (
		args       = " adapter hook claude-code --may-wait 3s"
		bash       = `'C:/Jo'\''s/sluice.exe'`
		powerShell = `'C:/Jo''s/sluice.exe'`
		guarded    = clearInPowerShell + "if (-not (Test-Path -LiteralPath " + powerShell + ")) { exit 0 }; & " + powerShell + args + "; exit $LASTEXITCODE"
	)
	f := func(r *rig, gitBash bool, want handler) {
		t.Helper()
		r.target.windows, r.target.lacksGitBash = true, !gitBash
		r.endpoint.Command[0], r.endpoint.AllowSay, r.endpoint.Version = `C:\Jo's\sluice.exe`, true, "9.0.0"
		r.install()
		want.Type, want.Timeout = "command", 3
		stop := r.installed(r.read())["Stop"]
		if len(stop) != 2 || stop[0] != want || strings.HasSuffix(stop[1].Command, passExitCode) == gitBash {
			t.Errorf("got %+v, want %+v and a waking hook", stop, want)
		}
	}
	user, project := newUserRig(t, "claude-code"), newRig(t, "claude-code")
	f(user, true, handler{Command: "export GODEBUG=; " + bash + args})
	f(project, true, handler{Command: "export GODEBUG=; test -x " + bash + " || exit 0; exec " + bash + args, PowerShell: guarded})
	for _, r := range []*rig{user, project} {
		r.target.lacksGitBash = true
		r.wantWarning("written for Git Bash")
	}
	f(user, false, handler{Command: clearInPowerShell + "& " + powerShell + args, Shell: "powershell"})
	f(project, false, handler{Command: guarded, Shell: "powershell"})
	for _, r := range []*rig{user, project} {
		r.uninstall()
		if exists(r.target.Path) {
			t.Errorf("left behind: %s", r.read())
		}
	}
}

func TestGitBashIsFoundBesideGit(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("the machine may have Git Bash")
	}
	r := newRig(t, "claude-code")
	env := map[string]string{"PATH": r.project + "/cmd"}
	found := func() bool { return hasGitBash(func(name string) string { return env[name] }) }
	r.put(r.project+"/cmd/git", "")
	if found() {
		t.Error("found without bash.exe")
	}
	r.put(r.project+"/bin/bash.exe", "")
	if !found() {
		t.Error("not found beside git")
	}
	env = map[string]string{"CLAUDE_CODE_GIT_BASH_PATH": r.project + "/bin/bash.exe"}
	if !found() {
		t.Error("not found by its variable")
	}
}
