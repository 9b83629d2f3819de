package otlpintake

import (
	"slices"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluice-relay/sluice/codec/otlp"
	"github.com/sluice-relay/sluice/engine/share"
	"github.com/sluice-relay/sluice/internal/aep/hub"
	"github.com/sluice-relay/sluice/internal/auth"
)

// Covers R1230.
func TestFleetsShareDecodersAndMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		in, fleets := New(&hub.Hub{Config: new(hub.Config)}, nil), map[string]*hub.Fleet{"red": {Name: "red"}, "blue": {Name: "blue"}}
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

// Covers R2362.
func TestALargeExportLeavesTheSlotsToOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		in, red, blue := New(&hub.Hub{Config: new(hub.Config)}, nil), &hub.Fleet{Name: "red"}, &hub.Fleet{Name: "blue"}
		proceed := make(chan struct{})
		defer close(proceed)
		for range 4 {
			large := in.NewExport(Origin{Fleet: red})
			large.hold(largeExportBytes)
			go large.decoders().Do(red.Name, func(*share.Turn) { <-proceed })
		}
		synctest.Wait()
		small, decoded := in.NewExport(Origin{Fleet: blue}), false
		if small.hold(1000) {
			go small.decoders().Do(blue.Name, func(*share.Turn) { decoded = true })
		}
		synctest.Wait()
		if !decoded {
			t.Error("a small export waits for another fleet's large ones")
		}
	})
}

// Covers R2363.
func TestUselessExportsAreReportedRarely(t *testing.T) {
	var in Intake
	now, useless := time.Unix(1e9, 0), otlp.Result{Dropped: 2}
	f := func(grant string, signal otlp.Signal, result otlp.Result, want bool) {
		t.Helper()
		now = now.Add(time.Second)
		if u, due := in.uses.add(nil, &auth.Grant{Name: grant}, now, signal, result); due != want {
			t.Errorf("%s: a log line is due: %v, with %+v", grant, due, u)
		}
	}
	f("empty", otlp.Logs, otlp.Result{}, false)
	f("a", otlp.Metrics, otlp.Result{}, true)
	f("a", otlp.Metrics, otlp.Result{}, false)
	f("a", otlp.Traces, useless, true)
	f("a", otlp.Traces, useless, false)
	now = now.Add(unusedLogInterval)
	f("a", otlp.Traces, useless, true)
	f("b", otlp.Traces, otlp.Result{Mapped: 1}, false)
	f("b", otlp.Traces, useless, false)
	if list := in.Unused(); len(list) != 1 || list[0].Grant != "a" || list[0].Exports != 5 || list[0].Records != 6 {
		t.Errorf("%+v", list)
	}
	for i := range maxKnownGrants + 1 {
		f(strconv.Itoa(i), otlp.Traces, useless, true)
	}
	if list := in.Unused(); len(list) != maxKnownGrants || list[len(list)-1].Grant != "1" {
		t.Errorf("%d grants are known", len(list))
	}
}
