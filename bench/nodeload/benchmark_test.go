package nodeload

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/bench/runner"
)

// TestBenchmark: each phase reaches its outcome, and has its rows.
func TestBenchmark(t *testing.T) {
	b, err := Benchmark([]int{200, 1000})
	if err != nil {
		t.Fatal(err)
	}
	run, err := runner.Run(t.Context(), b, runner.Options{})
	if err != nil {
		t.Fatal(err)
	}
	wants := []string{"| 200 consumers", "| 1000 consumers", heapEach.Name, idleLoop.Name, idleCollector.Name}
	for _, p := range phases {
		wants = append(wants, "| "+p.name+" | ", "| "+longestOf(p.name).Name+" | ")
	}
	report := run.Markdown()
	for _, want := range wants {
		if !strings.Contains(report, want) {
			t.Errorf("no %q in\n%s", want, report)
		}
	}
}

func TestOddSizesAreRefused(t *testing.T) {
	for _, n := range []int{0, -200, 201, 1 << 30} {
		if _, err := Benchmark([]int{n}); !errors.Is(err, runner.ErrOptions) || !strings.Contains(err.Error(), "multiple of 200") {
			t.Errorf("%d consumers: %v", n, err)
		}
	}
}

func TestMeasureEndsWithItsContext(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := measure(ctx, 200); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v", err)
	}
}
