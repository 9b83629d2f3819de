package nodeload

import (
	"context"
	"errors"
	"io"
	"strings"
	"testing"
)

// TestRun: each phase reaches its outcome, and has a row.
func TestRun(t *testing.T) {
	var out strings.Builder
	if err := Run(t.Context(), []int{200, 1000}, &out, io.Discard); err != nil {
		t.Fatal(err)
	}
	if !strings.Contains(out.String(), "| Consumers (simulated) | 200 | 1000 |") {
		t.Errorf("the table has no head:\n%s", &out)
	}
	for _, p := range phases {
		if !strings.Contains(out.String(), "| "+p.name+" | ") {
			t.Errorf("no row for %q:\n%s", p.name, &out)
		}
	}
}

func TestRunRefusesOddSizes(t *testing.T) {
	for _, n := range []int{0, -200, 201, 1 << 30} {
		if err := Run(t.Context(), []int{n}, io.Discard, io.Discard); err == nil || !strings.Contains(err.Error(), "multiple of 200") {
			t.Errorf("%d consumers: %v", n, err)
		}
	}
}

func TestRunEndsWithItsContext(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := Run(ctx, []int{200}, io.Discard, io.Discard); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v", err)
	}
}
