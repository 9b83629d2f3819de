package derived_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/history/historystore"
	"github.com/sluice-relay/sluice/internal/aep/usage"
	"github.com/sluice-relay/sluice/internal/testrig/aeptest"
)

// The summaries of the first part are then newer than the mark. Covers R2304, USAGE-1 and DERIVED-1.
func TestTotalsSurviveAnUnfinishedSave(t *testing.T) {
	withFile(t, historystore.Config{MaxBytes: 64 << 20}, func(t *testing.T, r *rig) {
		r.file.cutsSaves.Store(true)
		for i := range 300 {
			r.store(aeptest.OfSession(fmt.Sprint("s", i), usageEvent(0, 10, "1")))
		}
		r.restart(t)
		r.wantTokens(3000)
	})
}

// A part in the middle has only the totals of its own fleets. Covers R2304 and USAGE-1.
func TestTotalsSurviveASaveThatEndsInTheMiddle(t *testing.T) {
	withFile(t, historystore.Config{MaxBytes: 64 << 20}, func(t *testing.T, r *rig) {
		spend := func(seq int) {
			var events []string
			for i := range 400 {
				events = append(events, aeptest.OfSession(fmt.Sprint("s", i), usageEvent(seq, 10, "1")))
			}
			r.store(events...)
		}
		spend(0)
		r.file.afterPart.Store(new(func() {
			spend(1)
			r.file.afterPart.Store(new(func() { r.file.failsSaves.Store(true) }))
		}))
		time.Sleep(11 * time.Minute)
		r.restart(t)
		r.wantTokens(8000)
	})
}

// Covers R2302.
func TestAnOTelSessionCountsOnceAfterItsOtherHalfHasLeftMemory(t *testing.T) {
	withLittleMemory(t, func(t *testing.T, r *rig) {
		r.store(usageEvent(0, 10, "1"))
		r.overflow()
		if _, held := r.hub.StoredFleet("blue").Summaries.ExtentOf("s"); held {
			t.Fatal("the summary is still in memory")
		}
		r.store(aeptest.OfSession("s.otel", usageEvent(1, 10, "1")))
		r.wantTokens(10)
	})
}

// Covers R2302.
func TestAnOTelSessionCountsOnceAfterAResumedSessionHasLeftMemory(t *testing.T) {
	withLittleMemory(t, func(t *testing.T, r *rig) {
		for _, session := range []string{"s", "s.2", "s.3"} {
			r.store(aeptest.OfSession(session, usageEvent(0, 10, "1")))
		}
		r.overflow()
		r.store(aeptest.OfSession("s.otel", usageEvent(1, 30, "3")))
		r.wantTokens(30)
	})
}

// A claimed session stays in memory longer than its OpenTelemetry session. Covers R2302.
func TestAnOTelSessionCountsOnceAfterItAloneHasLeftMemory(t *testing.T) {
	withLittleMemory(t, func(t *testing.T, r *rig) {
		r.store(aeptest.Typed(0, "session.started", ""))
		r.claim("s")
		r.store(aeptest.OfSession("s.otel", usageEvent(0, 10, "1")))
		r.overflow()
		r.store(usageEvent(1, 10, "1"))
		r.wantTokens(10)
	})
}

// Covers R1608 and R2300.
func TestTotalsHaveWhatAnotherRelayHasSavedAhead(t *testing.T) {
	withLittleMemory(t, func(t *testing.T, r *rig) {
		behind := rig{cfg: r.cfg, plan: r.plan}
		behind.start(t)
		r.overflow()
		time.Sleep(15 * time.Second)
		r.store(usageEvent(0, 10, "1"))
		r.restart(t)
		time.Sleep(15 * time.Second)
		behind.wantTokens(10)
	})
}

// Covers R1608 and R2300.
func TestTotalsHaveWhatAnotherRelayHasErased(t *testing.T) {
	t.Parallel()
	f := func(sessions ...string) {
		t.Helper()
		withFile(t, historystore.Config{MaxBytes: 64 << 20}, func(t *testing.T, r *rig) {
			behind := rig{cfg: r.cfg}
			behind.start(t)
			for _, session := range sessions {
				r.store(aeptest.OfSession(session, usageEvent(0, 10, "1")))
			}
			r.submit(history.Record{Kind: history.KindDelete, Fleet: "blue", Session: "erased"})
			time.Sleep(15 * time.Second)
			behind.wantTokens(10 * len(sessions))

			behind.store(aeptest.OfSession("later", usageEvent(0, 1, "1")))
			behind.restart(t)
			behind.wantTokens(10*len(sessions) + 1)
		})
	}
	f("erased")
	f("kept", "erased")
	f("erased", "kept")
}

// Covers R2316.
func TestAReceiptSurvivesAnUnfinishedSave(t *testing.T) {
	withFile(t, historystore.Config{MaxBytes: 64 << 20}, func(t *testing.T, r *rig) {
		r.file.cutsSaves.Store(true)
		r.store(usageEvent(0, 10, "1"))
		for i := range 100 {
			r.store(startOf(fmt.Sprint("t", i)))
		}
		r.restart(t)
		r.submit(history.Record{Kind: history.KindDelete, Fleet: "blue", Session: "s"})
		r.store(usageEvent(0, 10, "1"))
		r.wantTokens(10)
	})
}

// Covers R1608 and R2316.
func TestReceiptsHaveWhatAnotherRelayHasErased(t *testing.T) {
	withFile(t, historystore.Config{MaxBytes: 64 << 20}, func(t *testing.T, r *rig) {
		behind := rig{cfg: r.cfg}
		behind.start(t)
		r.store(usageEvent(0, 10, "1"))
		r.submit(history.Record{Kind: history.KindDelete, Fleet: "blue", Session: "s"})
		time.Sleep(15 * time.Second)
		behind.store(usageEvent(0, 10, "1"))
		behind.wantTokens(10)
	})
}

// The relay that is behind finds the adapter's first event in its summary already, so it must
// take the day whose totals that event has moved. Covers R1608 and R2302.
func TestAnOTelSessionsEarlierDayMovesOnARelayThatIsBehind(t *testing.T) {
	withFile(t, historystore.Config{MaxBytes: 64 << 20}, func(t *testing.T, r *rig) {
		first := usage.DayOf(time.Now().UnixMilli())
		r.store(aeptest.OfSession("s.otel", usageEvent(0, 10, "1")))
		r.stop(t)
		time.Sleep(24 * time.Hour)
		r.start(t)
		r.store(startOf("other"))
		behind := rig{cfg: r.cfg}
		behind.start(t)
		fleet := behind.hub.StoredFleet("blue")
		fleet.Summaries.NoteCataloged()
		r.store(aeptest.Typed(0, "session.started", `,"sluiceproject":"shop"`))
		r.restart(t)
		time.Sleep(15 * time.Second)
		var projects []string
		fleet.Usage.Each(first, first, func(total usage.Total) { projects = append(projects, total.Names[usage.Project]) })
		if !slices.Equal(projects, []string{"shop"}) {
			t.Errorf("the OpenTelemetry session's day has the projects %q", projects)
		}
	})
}

func TestOnlyASessionsFirstEventLooksUpItsOTelSession(t *testing.T) {
	withLittleMemory(t, func(t *testing.T, r *rig) {
		r.overflow()
		r.store(aeptest.Typed(0, "session.started", ""))
		before := r.file.lookups.Load()
		r.store(usageEvent(1, 10, "1"), usageEvent(2, 10, "1"))
		if more := r.file.lookups.Load() - before; before == 0 || more > 0 {
			t.Errorf("%d items were looked up at first, and %d for usage", before, more)
		}
	})
}
