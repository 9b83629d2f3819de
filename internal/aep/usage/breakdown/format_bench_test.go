package breakdown

import (
	"encoding/json"
	"fmt"
	"testing"

	"github.com/sluice-relay/sluice/internal/aep/usage"
	"github.com/sluice-relay/sluice/internal/lib/bulkjson"
)

// teamBuilder has 100 people with 10 projects and 5 models each.
func teamBuilder(q Query) *Builder {
	builder := NewBuilder(q, func() {})
	for i := range 5000 {
		total := used("2026-01-31", 0, int64(100_000+37*i), usage.Names{
			usage.Person:   fmt.Sprint("person", i/50),
			usage.Project:  fmt.Sprint("project-", i/5%10),
			usage.Model:    fmt.Sprint("claude-sonnet-4-", i%5),
			usage.Currency: "USD",
		})
		total.Cost = int64(i) * 1_234_567
		builder.Add("f", total)
	}
	return builder
}

func BenchmarkReport(b *testing.B) {
	q := query(b, "by=person,project,model")
	teamBuilder(q).Text(now, "") // sonic compiles at first use
	for b.Loop() {
		teamBuilder(q).Text(now, "")
	}
}

func BenchmarkSonicUsageRow(b *testing.B) {
	builder := teamBuilder(query(b, "by=person,project,model"))
	row := builder.rowOf(builder.groups[77])
	run := func(way string, marshal func(any) ([]byte, error)) {
		if _, err := marshal(row); err != nil {
			b.Fatal(err)
		}
		b.Run("json="+way, func(b *testing.B) {
			for b.Loop() {
				_, _ = marshal(row)
			}
		})
	}
	run("std", json.Marshal)
	run("sonic", bulkjson.Marshal)
}
