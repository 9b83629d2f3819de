package relay

import (
	"log/slog"
	"reflect"
	"strconv"
	"testing"

	"github.com/sluice-relay/sluice/internal/relay/config"
)

// Covers R1902.
func TestOnlyLoopsWithTheirOwnCoresGetTheLargerBudget(t *testing.T) {
	defer func(was int) { cores = was }(cores)
	cores = 2
	f := func(loops int, want bool) {
		t.Helper()
		cfg, err := config.FromMap(map[string]string{
			"AEP_HOST": "127.0.0.1", "AEP_PORT": "0", "SLUICE_ADMIN": "off",
			"SLUICE_SURFACES": "aep", "SLUICE_LOOPS": strconv.Itoa(loops),
		})
		if err != nil {
			t.Fatal(err)
		}
		r, err := build(cfg, slog.New(slog.DiscardHandler), "test")
		if err != nil {
			t.Fatal(err)
		}
		for i, w := range r.host.Workers {
			// From outside, the budget shows only in the timing of thousands of writes.
			budget := reflect.ValueOf(w.Set()).Elem().FieldByName("scheduler").FieldByName("prompt")
			if got := budget.FieldByName("ownCore").Bool(); got != want {
				t.Errorf("loop %d of %d assumes its own core: %t, want %t", i, loops, got, want)
			}
		}
		if err := r.abandon(nil); err != nil {
			t.Error(err)
		}
	}
	f(2, usableCores() == 2)
	f(3, false)
}
