package restartload

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/bench/runner"
	"github.com/sluice-relay/sluice/bench/server"
	"github.com/sluice-relay/sluice/internal/testrig/testrelay"
)

func TestMain(m *testing.M) {
	testrelay.Main()
	os.Exit(m.Run())
}

func TestReportsEveryRowAndReusesItsLogs(t *testing.T) {
	o := Quick
	o.Base, o.Dir = os.Args[0], t.TempDir()
	for _, filled := range []int{3, 0} { // kept logs give no figure for ingest
		b, err := o.Benchmark()
		if err != nil {
			t.Fatal(err)
		}
		run, err := runner.Run(t.Context(), b, runner.Options{Options: server.Options{Relay: os.Args[0], Env: []string{testrelay.Environ()}}})
		if err != nil {
			t.Fatal(err)
		}
		page := run.Markdown()
		for row, want := range map[string]int{
			"| filling ": filled, "| start after ": 4, "| live heap against small |": 1,
			"| sessions from ": 1, "| a session with ": len(sparseEvents), "| the large log ": 1,
		} {
			if got := strings.Count(page, row); got != want {
				t.Errorf("%d rows have %q, want %d:\n%s", got, row, want, page)
			}
		}
	}
}

func TestRefusesALogThatWasNotFilled(t *testing.T) {
	o := Quick
	o.Dir = t.TempDir()
	if err := os.Mkdir(filepath.Join(o.Dir, "large-2MiB"), 0o755); err != nil {
		t.Fatal(err)
	}
	if _, err := o.Benchmark(); err == nil || !strings.Contains(err.Error(), "left from another run") {
		t.Errorf("got %v", err)
	}
}
