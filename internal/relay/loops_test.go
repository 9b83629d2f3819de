package relay

import (
	"log/slog"
	"runtime"
	"testing"

	"github.com/sluice-relay/sluice/internal/relay/config"
)

// A container may use far fewer cores than its host has. Not parallel, because it
// changes GOMAXPROCS.
func TestStoresDoNotChangeTheNumberOfLoops(t *testing.T) {
	t.Setenv("GOMAXPROCS", "")
	defer func(was, procs int) { cores = was; runtime.GOMAXPROCS(procs) }(cores, runtime.GOMAXPROCS(1))
	cores = 1
	raiseMaxProcs()
	if got := runtime.GOMAXPROCS(0); got != 1+storeProcessors {
		t.Errorf("GOMAXPROCS is %d with one core, want %d", got, 1+storeProcessors)
	}
	env := map[string]string{"AEP_HOST": "127.0.0.1", "AEP_PORT": "0", "SLUICE_SURFACES": "aep"}
	cfg, err := config.FromEnv(func(name string) (string, bool) { return env[name], env[name] != "" })
	if err != nil {
		t.Fatal(err)
	}
	r, err := build(cfg, slog.New(slog.DiscardHandler), "test")
	if err != nil {
		t.Fatal(err)
	}
	if got := len(r.host.Workers); got != 1 {
		t.Errorf("%d loops with one core", got)
	}
	if err := r.abandon(nil); err != nil {
		t.Error(err)
	}
}

// Covers R1902.
func TestAHistoryTakesOneLoopsCoreOrMakesItASpare(t *testing.T) {
	for _, c := range []struct {
		history, delay, set string
		cores, loops, spare int
	}{
		{"", "", "", 2, 2, 0},
		{"", "250ms", "", 2, 2, 0},
		{"1GiB", "", "", 2, 2, 2000},
		{"1GiB", "", "", 8, 8, 500},
		{"1GiB", "", "3", 2, 3, 0},
		{"1GiB", "250ms", "", 1, 1, 0},
		{"1GiB", "250ms", "", 2, 1, 0},
		{"1GiB", "250ms", "", 8, 7, 0},
	} {
		cfg, err := config.FromMap(map[string]string{"SLUICE_HISTORY": c.history, "SLUICE_DELAY": c.delay, "SLUICE_LOOPS": c.set})
		if err != nil {
			t.Fatal(err)
		}
		if loops, spare := chooseLoops(cfg, c.cores); loops != c.loops || spare != c.spare {
			t.Errorf("%+v: %d loops, a spare from %d", c, loops, spare)
		}
	}
}
