package admin

import (
	"encoding/json"
	"fmt"
	"testing"

	"github.com/sluice-relay/sluice/internal/lib/bulkjson"
	"github.com/sluice-relay/sluice/internal/surface/adminapi"
)

// sampleHour has 40 series. Half of them count things, and the others are rates.
func sampleHour(samples int) (hour adminapi.Hour) {
	for i := range samples {
		hour.Times = append(hour.Times, 1_800_000_000_000+1000*int64(i))
	}
	for i := range 40 {
		series := adminapi.Series{ID: fmt.Sprint("series-", i), Plot: "Events", Label: "delivered"}
		for j := range samples {
			series.Values = append(series.Values, float64(i*j)/(1+0.003*float64(i%2)))
		}
		hour.Series = append(hour.Series, series)
	}
	return hour
}

// sampleTables has 5 tables of 100 rows.
func sampleTables() (tables adminapi.Tables) {
	for range 5 {
		table := adminapi.Table{ID: "sessions", Title: "Sessions"}
		for i := range 100 {
			name := fmt.Sprintf("0198c6a2-7d1e-7c55-9a41-%012d", i)
			table.Rows = append(table.Rows, adminapi.Row{Key: name, Cells: []any{name, "claude-code", "shop", 37 * i, int64(i) << 12, 0.25 * float64(i)}})
		}
		tables.Tables = append(tables.Tables, table)
	}
	return tables
}

func BenchmarkSonicAPI(b *testing.B) {
	for _, c := range []struct {
		name  string
		value any
	}{{"hour", sampleHour(630)}, {"second", sampleHour(1)}, {"tables", sampleTables()}} {
		run := func(way string, marshal func(any) ([]byte, error)) {
			if _, err := marshal(c.value); err != nil {
				b.Fatal(err)
			}
			b.Run(c.name+"/json="+way, func(b *testing.B) {
				for b.Loop() {
					_, _ = marshal(c.value)
				}
			})
		}
		run("std", json.Marshal)
		run("sonic", bulkjson.Marshal)
	}
}
