package install

import (
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/process"
)

const (
	module = "github.com/sluice-relay/sluice"
	tagged = "1.2.3" // the version that the tag gives
	event  = `{"aep":"0.1","id":"e0","type":"run.started","time":"2026-01-01T00:00:00Z","source":"urn:test","agent":"a","session":"s","seq":0}`
)

// sh runs a script in dir with extra variables, and returns its trimmed stdout.
func sh(t *testing.T, dir, script string, env ...string) string {
	t.Helper()
	var stderr strings.Builder
	cmd := exec.CommandContext(t.Context(), "bash", "-euo", "pipefail", "-c", script)
	cmd.Dir, cmd.Stderr = dir, &stderr
	cmd.Env = slices.Concat(cmd.Environ(), []string{"GIT_CONFIG_GLOBAL=" + os.DevNull, "XDG_STATE_HOME=" + t.TempDir()}, env)
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s: %v\n%s%s", script, err, out, &stderr)
	}
	return strings.TrimSpace(string(out))
}

func contains(t *testing.T, text string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(text, part) {
			t.Errorf("no %q in:\n%s", part, text)
		}
	}
}

// needMake skips a test outside "make test-install".
func needMake(t *testing.T) {
	t.Helper()
	if os.Getenv("SLUICE_NFPM") == "" {
		t.Skip("run make test-install")
	}
}

// taggedRepository commits the work tree to a new repository and tags it.
func taggedRepository(t *testing.T) string {
	t.Helper()
	needMake(t)
	repo := t.TempDir()
	sh(t, "../../..", `
		git init -q --bare
		git --work-tree=. add -A
		git --work-tree=. -c user.name=test -c user.email=test@example.com commit -qm release
		git tag v`+tagged, "GIT_DIR="+repo)
	return repo
}

// checkProgram checks how a program was built, then publishes an event and reads
// it back in an empty directory. The relay and the commands both get env.
func checkProgram(t *testing.T, program, version string, env ...string) {
	t.Helper()
	t.Chdir(t.TempDir())
	relay, err := process.StartRelay(process.RelayCommand(program, []string{"serve"}, env...))
	if err != nil {
		t.Fatal(err)
	}
	defer relay.Kill()
	env = append(env, "sluice="+program, "SLUICE_URL=http://"+relay.Addr, "event="+event)
	if got := sh(t, ".", `"$sluice" version`, env...); got != "sluice version "+version {
		t.Errorf("got %q, want version %s", got, version)
	}
	if os.Getenv("PGO") != "off" {
		contains(t, sh(t, ".", `go version -m "$sluice"`, env...), "default.pgo")
	}
	sh(t, ".", `echo "$event" | "$sluice" emit`, env...)
	if got := sh(t, ".", `"$sluice" tail --no-follow --json`, env...); got != event {
		t.Errorf("read %q, want %q", got, event)
	}
	if err := relay.Stop(); err != nil {
		t.Error(err)
	}
}
