package relay

import (
	"log/slog"
	"runtime"
	"strings"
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
func TestTheLoopsFollowTheCoresAndTheSettings(t *testing.T) {
	f := func(procs int, usable float64, want loopPlan, settings ...string) {
		t.Helper()
		env := map[string]string{"AEP_TOKEN": strings.Repeat("t", 40)}
		for _, setting := range settings {
			name, value, _ := strings.Cut(setting, "=")
			env[name] = value
		}
		cfg, err := config.FromMap(env)
		if err != nil {
			t.Fatal(err)
		}
		if got := planLoops(cfg, procs, usable); got != want {
			t.Errorf("%q with %d processors on %v cores: %+v, want %+v", settings, procs, usable, got, want)
		}
	}
	const history, delay, minimum = "SLUICE_HISTORY=1GiB", "SLUICE_DELAY=250ms", "SLUICE_MIN_DELAY=100ms"

	// Each loop has a core.
	f(2, 2, loopPlan{loops: 2, ownCores: true})
	f(2, 2, loopPlan{loops: 2, ownCores: true}, delay)
	f(2, 2, loopPlan{loops: 2, spareFrom: 2000, ownCores: true}, history)
	f(2, 2, loopPlan{loops: 2, spareFrom: 2000, ownCores: true}, history, delay)
	f(8, 8, loopPlan{loops: 8, spareFrom: 500, ownCores: true}, history, delay)
	f(2, 2, loopPlan{loops: 1, ownCores: true}, history, delay, "SLUICE_LOOPS=1")
	f(3, 2.5, loopPlan{loops: 2, ownCores: true}, history, delay)

	// A small memory limit leaves room for fewer TLS handshakes, and each loop has only its part.
	const authority = "SLUICE_ACME_DIRECTORY=https://127.0.0.1:1"
	const tls, small = "SLUICE_DOMAIN=relay.example.com", "SLUICE_MEMORY_LIMIT=256MiB"
	f(2, 2, loopPlan{loops: 2, spareFrom: 585, ownCores: true}, history, delay, tls, authority, small)
	f(2, 2, loopPlan{loops: 2, spareFrom: 2000, ownCores: true}, history, delay, tls, authority, "SLUICE_MEMORY_LIMIT=1GiB")
	f(2, 2, loopPlan{loops: 2, spareFrom: 2000, ownCores: true}, history, delay, small)

	// There are more loops than cores.
	f(2, 2, loopPlan{loops: 3}, history, delay, "SLUICE_LOOPS=3")
	f(16, 2, loopPlan{loops: 15}, history, delay)
	f(16, 2, loopPlan{loops: 16, spareFrom: 250}, history)
	f(3, 2.5, loopPlan{loops: 3}, delay)

	// There are less than two cores.
	f(1, 1, loopPlan{loops: 1}, history, delay)
	f(2, 1.5, loopPlan{loops: 1}, history, delay)
	f(2, 0.5, loopPlan{loops: 2}, delay)

	// Under a minimum, no delay is adaptive, so ownCores has no effect.
	f(8, 8, loopPlan{loops: 7, ownCores: true}, history, delay, minimum)
	f(8, 8, loopPlan{loops: 8, spareFrom: 500, ownCores: true}, history, minimum)
}

// Not parallel, because it changes cores.
func TestAHighGOMAXPROCSAddsNoUsableCores(t *testing.T) {
	defer func(was int) { cores = was }(cores)
	for _, procs := range []int{1, 8 * runtime.NumCPU()} {
		cores = procs
		if got, most := usableCores(), min(procs, runtime.NumCPU()); got <= 0 || got > float64(most) {
			t.Errorf("%v usable cores with GOMAXPROCS=%d, want at most %d", got, procs, most)
		}
	}
}
