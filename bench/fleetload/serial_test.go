package fleetload

import (
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/bench/results"
	"github.com/sluice-relay/sluice/bench/runner"
)

func TestSerialReportsEachStep(t *testing.T) {
	quick, o := quickFleet(t, "")
	m := QuickSerial
	m.Client = quick.Client
	b, err := m.Benchmark()
	if err != nil {
		t.Fatal(err)
	}
	run, err := runner.Run(t.Context(), b, o)
	if err != nil {
		t.Fatal(err)
	}
	out := run.Markdown()
	for _, step := range serialSteps {
		want := 3
		if step.history {
			want = 2
		}
		if got := strings.Count(out, step.title); got != want {
			t.Errorf("%d rows of %s, want %d", got, step.title, want)
		}
	}
	if run.Benchmarks[0].Series(results.Key{Load: serialSaturated, Server: "sluice"}, commitEvents).Median() < 10 {
		t.Errorf("the history is not saturated in\n%s", out)
	}
	if !regexp.MustCompile(`the whole relay \|.* [0-9.]+ [um]s \| [1-9]`).MatchString(out) {
		t.Errorf("no samples in\n%s", out)
	}
}

func TestSerialRefusesBadOptions(t *testing.T) {
	for _, m := range []Serial{{}, {Rate: 1, Only: []string{"histroy"}}} {
		if _, err := m.Benchmark(); !errors.Is(err, runner.ErrOptions) {
			t.Errorf("%+v gives %v", m, err)
		}
	}
}

func TestOnlyStepsThatSyncWaitForTheDisk(t *testing.T) {
	steps := []serialStep{{syncs: true}, {}}
	times := []time.Duration{5 * time.Second, 7 * time.Second}
	for wait, want := range map[time.Duration]time.Duration{time.Second: 7 * time.Second, 3 * time.Second: 8 * time.Second} {
		if got := longestStep(steps, times, wait); got != want {
			t.Errorf("with a wait of %v, the longest step takes %v, want %v", wait, got, want)
		}
	}
}

// A method that was renamed would seem to take no time.
func TestSerialStepsNameMethodsThatExist(t *testing.T) {
	parts := regexp.MustCompile(`^(.+)\.\(\*(\w+)\)\.(\w+)$`)
	for _, step := range append(slices.Clone(serialSteps), matching) {
		for _, method := range step.methods {
			m := parts.FindStringSubmatch(method)
			files, _ := filepath.Glob(filepath.Join("../..", m[1], "*.go"))
			declared := regexp.MustCompile(`func \(\w+ \*` + m[2] + `\) ` + m[3] + `\(`)
			if !slices.ContainsFunc(files, func(name string) bool {
				text, _ := os.ReadFile(name)
				return declared.Match(text)
			}) {
				t.Errorf("%s does not exist", method)
			}
		}
	}
}
