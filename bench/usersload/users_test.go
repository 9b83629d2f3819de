package usersload

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/sluice-relay/sluice/bench/results"
	"github.com/sluice-relay/sluice/bench/runner"
)

// The test binary cannot stand in for the relay, because it has no init.
func TestEachRowIsMeasured(t *testing.T) {
	if testing.Short() {
		t.Skip("builds the program")
	}
	u := Quick
	u.Relay, u.Only = filepath.Join(t.TempDir(), "sluice"), []string{relayName, noDelayName}
	if out, err := exec.Command("go", "build", "-pgo=off", "-ldflags=-s", "-o", u.Relay, "../../cmd/sluice").CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	t.Chdir("../..")
	b, err := u.Benchmark()
	if err != nil {
		t.Fatal(err)
	}
	run, err := runner.Run(t.Context(), b, runner.Options{})
	if err != nil {
		t.Fatal(err)
	}
	for _, g := range b.Goals {
		// Node and Python may be missing. If they are there and fail, so has the run.
		if g.Always && !strings.HasPrefix(g.Of.Load, "go-") {
			continue
		}
		if run.Benchmarks[0].Series(g.Of, g.Measure).Median() <= 0 {
			t.Errorf("%q lacks a figure in\n%s", g.Title, run.Markdown())
		}
	}
	if run.Benchmarks[0].Series(results.Key{Load: "quiet", Server: noDelayName}, results.P50).Median() <= 0 {
		t.Errorf("the relay without a delay lacks a figure in\n%s", run.Markdown())
	}
	if !strings.Contains(run.Markdown(), "| unmeasured |") {
		t.Errorf("the goals against the peers' clients are not shown as unmeasured in\n%s", run.Markdown())
	}
}

// Debian 12 has websockets 10.4.
func TestPythonWithAnOldWebsocketsIsLeftOut(t *testing.T) {
	if _, err := exec.LookPath("python3"); err != nil {
		t.Skip(err)
	}
	dir := t.TempDir()
	old := fstest.MapFS{"websockets/__init__.py": {}, "websockets/version.py": {Data: []byte(`version = "10.4"`)}}
	if err := os.CopyFS(dir, old); err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command("python3", "clients/main.py", "asyncio", relayName, "publish", "127.0.0.1:0")
	cmd.Env = append(os.Environ(), "PYTHONPATH="+dir+":../../engine/client/python", "PYTHONDONTWRITEBYTECODE=1")
	if out, err := cmd.CombinedOutput(); cmd.ProcessState.ExitCode() != exitMissing {
		t.Errorf("%v\n%s", err, out)
	}
}
