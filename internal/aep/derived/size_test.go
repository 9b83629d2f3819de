package derived_test

import (
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/aep/derived"
	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/history/historystore"
	"github.com/sluice-relay/sluice/internal/aep/usage"
	"github.com/sluice-relay/sluice/internal/lib/memory"
	"github.com/sluice-relay/sluice/internal/testrig/aeptest"
)

// storeDays gives the fleet usage on each of the days before today, and 10 tokens today.
func (r *rig) storeDays(days int) {
	for ago := range days {
		at := usage.TimedPlace{Batch: 1, Millis: time.Now().AddDate(0, 0, -ago-1).UnixMilli()}
		r.hub.StoredFleet("blue").Usage.Add(at, &usage.Change{Spent: usage.Spending{Amounts: usage.Amounts{Output: 1}}})
	}
	r.store(usageEvent(0, 10, "1"))
}

// Covers R4480 and R1604.
func TestAStartReadsTheTotalsOnce(t *testing.T) {
	const days = 100
	const recent = 3 // today's outline and page, and a page of receipts
	f := func(killed bool, most int64) {
		withFile(t, historystore.Config{MaxBytes: 64 << 20}, func(t *testing.T, r *rig) {
			r.storeDays(days)
			r.restart(t)
			r.file.cutsSaves.Store(killed)
			for i := range 100 {
				r.store(aeptest.OfSession(fmt.Sprint("s", i), usageEvent(0, 1, "1")))
			}
			r.restart(t)
			r.wantTokens(110)
			if got := r.file.usageRead.Load(); got < 2*days || got > most {
				t.Errorf("killed %v: the start reads %d items, want at most %d", killed, got, most)
			}
		})
	}
	const receiptPages = 64
	once := int64(1 + 2*days + recent + receiptPages)
	f(false, once)
	f(true, once+recent+receiptPages)
}

// Covers R1604, R1608 and DERIVED-2.
func TestAStartHasTheTotalsOfSummariesThatAreSavedMeanwhile(t *testing.T) {
	withFile(t, historystore.Config{MaxBytes: 64 << 20}, func(t *testing.T, r *rig) {
		r.store(usageEvent(0, 10, "1"))
		r.restart(t)
		second := rig{cfg: r.cfg, afterAllUsage: func() error {
			r.store(usageEvent(1, 5, "1"))
			return r.journal.Close(t.Context())
		}}
		second.start(t)
		time.Sleep(15 * time.Second)
		second.wantTokens(15)
	})
}

// Covers DERIVED-4.
func TestTotalsThatAreOutOfReachAreNotOverwritten(t *testing.T) {
	f := func(hasMark bool, failures int) {
		withFile(t, historystore.Config{MaxBytes: 64 << 20}, func(t *testing.T, r *rig) {
			r.store(usageEvent(0, 10, "1"))
			r.submit(history.Record{Kind: history.KindDelete, Fleet: "blue", Session: "s"})
			time.Sleep(time.Minute) // only the totals have the tokens now
			if !hasMark {
				if err := r.file.Clear(t.Context(), 1); err != nil {
					t.Fatal(err)
				}
			}
			left := failures
			r.afterAllUsage = func() error {
				left--
				if left >= 0 {
					return errors.New("out of reach")
				}
				return nil
			}
			r.restart(t)
			r.store(aeptest.OfSession("next", usageEvent(0, 1, "1")))
			time.Sleep(11 * time.Minute)
			if saves := r.file.parts.Load() > 0; saves != (left < 0) {
				t.Errorf("mark %v, %d failures: saves is %v", hasMark, failures, saves)
			}
			r.afterAllUsage = nil
			r.restart(t)
			r.wantTokens(11)
		})
	}
	for _, hasMark := range []bool{true, false} {
		f(hasMark, 1)
		f(hasMark, 100)
	}
}

// Covers R4482.
func TestTotalsBeyondTheLimitGetAWarning(t *testing.T) {
	withFile(t, historystore.Config{MaxBytes: 64 << 20}, func(t *testing.T, r *rig) {
		r.storeDays(300)
		r.restart(t)
		logOf := func(plan memory.Plan, days int) string {
			var text strings.Builder
			h := newHub()
			h.Log = slog.New(slog.NewTextHandler(&text, nil))
			h.Memory = plan
			h.Usage = usage.NewNodeTotals(days, time.Now())
			derived.WarnOfStoredTotals(t.Context(), h, r.file)
			return text.String()
		}
		small := memory.Plan{Limit: 1 << 20, Buffers: 32 << 10, Budget: 32 << 10}
		aeptest.WantParts(t, logOf(small, 400), "WARN", "to=64MiB", "limit=1MiB", usage.EnvDays)
		if text := logOf(small, 30) + logOf(memory.NewPlan(64<<20, 0), 400) + logOf(memory.Plan{}, 400); text != "" {
			t.Errorf("totals that fit get a warning: %s", text)
		}
	})
}

// Covers R3021 and R3022.
func TestSavesDoNotRestWhileOwnersExceedTheMemoryLimit(t *testing.T) {
	plan := memory.Plan{Limit: 1 << 30, Buffers: 1 << 20, Budget: 4 << 10}
	withFileAndPlan(t, historystore.Config{MaxBytes: 64 << 20}, plan, func(t *testing.T, r *rig) {
		state := derived.New(r.hub)
		r.hub.FitMemory(true)
		if !state.MayRest() {
			t.Error("no rest within the memory limit")
		}

		r.file.failsSaves.Store(true)
		for i := range 20 {
			name := fmt.Sprint("s", i)
			text := aeptest.OfSession(name, aeptest.Typed(1, "session.started", `,"sluiceowner":"ann"`))
			r.submit(history.Record{Fleet: "blue", Session: name, Stamp: history.StampedHolder, Text: []byte(text)})
		}
		r.hub.FitMemory(true)
		if state.MayRest() {
			t.Error("a rest, although only a save can free the owners")
		}

		r.file.failsSaves.Store(false)
		time.Sleep(11 * time.Minute) // a quiet relay has saved by then
		r.hub.FitMemory(true)
		if !state.MayRest() {
			t.Error("no rest after the owners have left memory")
		}
	})
}
