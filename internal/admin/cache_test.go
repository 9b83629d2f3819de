package admin

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluice-relay/sluice/internal/surface/report"

	"github.com/sluice-relay/sluice/internal/surface/adminapi"
)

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
