package relay

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluice-relay/sluice/internal/surface/adminapi"
)

func TestSlowTableIsReadRarelyAndDelaysLittle(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var cache cachedRows
		var table adminapi.Table
		reads := 0
		for range 300 {
			began := time.Now()
			table = cache.fill(t.Context(), adminapi.Table{}, func() ([]adminapi.Row, int, error) {
				time.Sleep(500 * time.Millisecond)
				reads++
				return nil, reads, nil
			})
			if took := time.Since(began); took > readWait {
				t.Fatalf("waited %v", took)
			}
			time.Sleep(time.Second)
		}
		if table.Total != 3 || table.Note == "" {
			t.Errorf("%d reads in five minutes, note %q; want 3 and the age", table.Total, table.Note)
		}
		cache.expire()
		table = cache.fill(t.Context(), adminapi.Table{}, func() ([]adminapi.Row, int, error) { return nil, 0, nil })
		if table.Total != 0 {
			t.Error("an expired table was reused")
		}
	})
}
