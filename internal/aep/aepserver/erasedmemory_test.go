package aepserver_test

import (
	"runtime"
	"testing"
	"time"
	"weak"

	"github.com/sluice-relay/sluice/internal/testrig/aeptest"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

// Whatever table still has the fleet as a key or a value fails this test.
//
// Covers R3507.
func TestAnErasedFleetLeavesMemory(t *testing.T) {
	aeptest.WithEitherStore(t, func(t *testing.T, r *aeptest.Rig) {
		const bearer = "Authorization: Bearer t-blue"
		r.JoinAs("blue", aeptest.StartOf("ann", "a"))
		r.StartPost("blue", aeptest.StartOf("ann", "b"))
		r.SendExport("blue", relaytest.ChatSpan("c", 1))
		r.Settle()
		for _, target := range []string{"/stream?from=all", "/stream?since=1h", "/sessions", "/sessions?watch=1", "/usage"} {
			r.Ask("GET "+target, bearer)
			r.Settle()
		}
		fleet := weak.Make(r.Hub.Find("blue"))
		kept := weak.Make(fleet.Value().Kept.Account)
		input := weak.Make(r.Budget.Account("blue"))

		erasing := r.Ask("DELETE /fleets?fleet=blue", "Authorization: Bearer t-plain")
		r.Settle()
		erasing.WantResponse(" 200 ")
		r.StartPost("red", aeptest.StartOf("ann", "a")) // admission remembers the latest sender
		r.Settle()
		r.Finish()
		for range 10 {
			r.Elapse(time.Second)
			r.Surface.Tick()
		}
		runtime.GC()
		runtime.GC() // a sync.Pool keeps its items for one more cycle
		if f, k, i := fleet.Value() != nil, kept.Value() != nil, input.Value() != nil; f || k || i {
			t.Errorf("still in memory: the fleet %t, its account for filters %t, for input %t", f, k, i)
		}
	})
}
