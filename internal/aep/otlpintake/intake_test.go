package otlpintake

import (
	"slices"
	"testing"
	"testing/synctest"

	"github.com/sluice-relay/sluice/engine/share"
	"github.com/sluice-relay/sluice/internal/aep/hub"
)

// Covers R1230.
func TestFleetsShareDecodersAndMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		in, fleets := New(new(hub.Hub), nil), map[string]*hub.Fleet{"red": {Name: "red"}, "blue": {Name: "blue"}}
		exportOf := func(name string) *Export { return in.NewExport(Origin{Fleet: fleets[name]}) }
		started, proceed := make(chan string, 100), make(chan struct{})
		for _, name := range append(slices.Repeat([]string{"red"}, 50), "blue") {
			go in.Compute(fleets[name], func(*share.Turn) {
				started <- name
				<-proceed
			})
			synctest.Wait()
		}
		if len(started) != exportSlots() {
			t.Errorf("%d exports compute at once", len(started))
		}
		for len(started) > 0 {
			<-started
		}
		proceed <- struct{}{}
		if next := <-started; next != "blue" {
			t.Error("a fleet waits behind another's backlog")
		}
		close(proceed)

		for exportOf("red").hold(1 << 20) {
		}
		if held, _ := in.Held(); held > exportBudgetBytes/2+2<<20 || !exportOf("blue").hold(exportBudgetBytes/2) {
			t.Errorf("one fleet holds %d bytes, and leaves another no room", held)
		}
	})
}
