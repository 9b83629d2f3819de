package admin

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluice-relay/sluice/internal/surface/report"

	"github.com/sluice-relay/sluice/internal/surface/adminapi"
)

// Covers R3946.
func TestNoTableOutlastsAnErasure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var cache tableCache
		slow := func(rows int) report.Table {
			return report.Table{Slow: true, Fill: func(_ context.Context, t *adminapi.Table, _ string) error {
				time.Sleep(time.Second)
				t.Total = rows
				return nil
			}}
		}
		want := func(when string, rows int) {
			t.Helper()
			if got := cache.get(t.Context(), slow(1), "").Total; got != rows {
				t.Errorf("%s: %d rows, want %d", when, got, rows)
			}
		}
		cache.get(t.Context(), slow(2), "")
		time.Sleep(time.Minute)
		cache.dropBefore(0)
		if got := cache.get(t.Context(), slow(2), "").Total; got != 2 { // and begins another read
			t.Errorf("without an erasure: %d rows", got)
		}
		cache.dropBefore(1)
		want("during the first read after it", 0)
		time.Sleep(time.Second)
		want("after that read, and the one from before", 1)
	})
}

func TestSlowTableIsReadRarelyAndDelaysLittle(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var cache tableCache
		var table adminapi.Table
		reads := 0
		for range 300 {
			began := time.Now()
			table = cache.get(t.Context(), report.Table{Slow: true, Fill: func(_ context.Context, t *adminapi.Table, _ string) error {
				time.Sleep(500 * time.Millisecond)
				reads++
				t.Total = reads
				return nil
			}}, "")
			if took := time.Since(began); took > readWait {
				t.Fatalf("waited %v", took)
			}
			time.Sleep(time.Second)
		}
		if table.Total != 3 || table.Note == "" {
			t.Errorf("%d reads in five minutes, note %q; want 3 and the age", table.Total, table.Note)
		}
		cache.forget("")
		table = cache.get(t.Context(), report.Table{Slow: true, Fill: func(context.Context, *adminapi.Table, string) error { return nil }}, "")
		if table.Total != 0 {
			t.Error("an expired table was reused")
		}
	})
}
