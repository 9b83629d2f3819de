package speedtable

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/bench/fleetload"
	"github.com/sluice-relay/sluice/bench/runner"
	"github.com/sluice-relay/sluice/bench/usersload"
	"github.com/sluice-relay/sluice/internal/surface/service"
	"github.com/sluice-relay/sluice/internal/testrig/testrelay"
)

// TestMain lets the test binary be the client processes.
func TestMain(m *testing.M) {
	if !slices.Contains(os.Args, "client") {
		os.Exit(m.Run())
	}
	if err := fleetload.Client(context.Background(), os.Stdin, os.Stdout); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func TestTheReportEndsWithEveryRow(t *testing.T) {
	if testing.Short() {
		t.Skip("builds the program")
	}
	var o runner.Options
	o.Peers = t.TempDir()
	o.Relay = filepath.Join(t.TempDir(), "sluice")
	if err := testrelay.Build(o.Relay); err != nil {
		t.Fatal(err)
	}
	table := Quick
	table.Relay = o.Relay
	table.Fleet.Client = []string{os.Args[0], "client"}
	b, err := table.Benchmark()
	if err != nil {
		t.Fatal(err)
	}
	for i, l := range b.Loads {
		b.Loads[i].Open = func(ctx context.Context, trial *runner.Trial) (runner.Play, error) {
			hasSettingsOfInit(t, trial, l.Name)
			return l.Open(ctx, trial)
		}
	}
	run, err := runner.Run(t.Context(), b, o)
	if err != nil {
		t.Fatal(err)
	}
	_, end, _ := strings.Cut(run.Markdown(), "|  | Sluice | NATS | Centrifugo |\n|---|--:|--:|--:|\n")
	rows := slices.Collect(strings.Lines(end))
	if len(rows) != len(b.Overview) {
		t.Fatalf("the report ends with %d rows:\n%s", len(rows), run.Markdown())
	}
	for _, row := range rows {
		peers := "| unmeasured | unmeasured |\n"
		if strings.Contains(row, "synced") {
			peers = "| unmeasured | cannot sync |\n"
		}
		ours, peersAreMissing := strings.CutSuffix(row, peers)
		if !peersAreMissing || strings.Contains(ours, "unmeasured") {
			t.Errorf("only the relay must have a figure: %s", row)
		}
	}
}

// SPEEDTABLE-1.
func hasSettingsOfInit(t *testing.T, trial *runner.Trial, load string) {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(trial.Server.Dir, service.Dir, "team.env"))
	if err != nil {
		t.Error(err)
	}
	kept := []string{"SLUICE_DELAY", "SLUICE_SURFACES"}
	var changes []string
	if strings.HasSuffix(load, usersload.Unstored) {
		changes = []string{"SLUICE_HISTORY=0"}
	} else {
		kept = append(kept, "SLUICE_HISTORY")
	}
	for _, name := range kept {
		if line := name + "=" + trial.Server.Setting(name) + "\n"; !strings.Contains(string(text), line) {
			t.Errorf("%s: init did not write %q", load, line)
		}
	}
	if added := slices.Concat(trial.Spec.Env, trial.Spec.Pinned); !slices.Equal(added, changes) {
		t.Errorf("%s adds %q, want %q", load, added, changes)
	}
}

func TestOnlySelectsOneFormOrAll(t *testing.T) {
	table := Quick
	table.Only = []string{quiet, "deltas-synced"}
	b, err := table.Benchmark()
	var got []string
	for _, l := range b.Loads {
		got = append(got, l.Name)
	}
	if want := []string{"quiet-unstored", "quiet-synced", "deltas-synced", "quiet-unsynced"}; err != nil || !slices.Equal(got, want) {
		t.Errorf("%q, %v, want %q", got, err, want)
	}
}

func TestOnlySelectsLoadsAndServers(t *testing.T) {
	table := Quick
	table.Only = []string{"nats", streams}
	b, err := table.Benchmark()
	if err != nil || len(b.Loads) != 1 {
		t.Fatalf("%d loads, %v", len(b.Loads), err)
	}
	if l := b.Loads[0]; l.Name != streams || len(l.Servers) != 1 || l.Servers[0].Name != "nats" {
		t.Errorf("%+v", l)
	}
	table.Only = []string{"bun"}
	if _, err := table.Benchmark(); !errors.Is(err, runner.ErrOptions) {
		t.Errorf("an unknown name: %v", err)
	}
}

func TestTheTableMeasuresForAsLongAsTheManualSays(t *testing.T) {
	if got := Standard.hold; got != 30*time.Second {
		t.Errorf("a rate must hold for %v, want 30s", got)
	}
	if got := Standard.audience.Events; got < 100 {
		t.Errorf("the p99 rests on %d events, want at least 100", got)
	}
}
