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
func TestAHistoryTakesOneLoopsCore(t *testing.T) {
	for _, c := range []struct {
		history     string
		cores, want int
	}{{"", 2, 2}, {"1GiB", 1, 1}, {"1GiB", 2, 1}, {"1GiB", 8, 7}} {
		cfg, err := config.FromMap(map[string]string{"SLUICE_HISTORY": c.history})
		if err != nil {
			t.Fatal(err)
		}
		if got := defaultLoops(cfg, c.cores); got != c.want {
			t.Errorf("%+v: %d loops", c, got)
		}
	}
}
