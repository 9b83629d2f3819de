//go:build linux

package adapter

import (
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/testrelay"
)

// R2041, R2042
func TestPortOfAnotherAdapterIsTaken(t *testing.T) {
	r, free := newRig(t).start(), "127.0.0.1:"+testrelay.FixedPort(t)
	candidates := make(chan string, 2)
	candidates <- r.Address
	candidates <- free
	if got := firstFree(func() string { return <-candidates }); got != free {
		t.Errorf("chose %s, want %s", got, free)
	}
	if other := t.TempDir(); PortIsTaken(r.cfg.Dir, r.Address) || PortIsTaken(other, free) || !PortIsTaken(other, r.Address) {
		t.Error("a port is taken only if another program has it")
	}
}

// R2041
func TestAdapterSavesOnlyTheDefaultPortThatTheUserStartedItOn(t *testing.T) {
	f := func(listen string, detached, want bool) {
		t.Helper()
		cfg := Config{Settings: Settings{Listen: listen, HookKey: "key"}, Dir: t.TempDir(), Detached: detached}
		must(t, saveHookKey(cfg))
		s, err := LoadSettings(cfg.Dir)
		if err != nil || s.HookKey != "key" || s.Listen != DefaultSettings().Listen || HasSavedPort(cfg.Dir) != want {
			t.Errorf("%s, detached %t: saved %+v, %v", listen, detached, s, err)
		}
	}
	f(DefaultSettings().Listen, false, true)
	f(DefaultSettings().Listen, true, false)
	f("127.0.0.1:0", false, false)
}
