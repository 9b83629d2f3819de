package breakdown

import (
	"cmp"
	"fmt"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/aep/usage"
)

// Covers R2640 and R2641.
func TestTotalsCountUnderTheReadersDay(t *testing.T) {
	f := func(parameters, date string, hour int, want string) {
		t.Helper()
		a := decode(t, report(query(t, parameters), used(date, hour, 1, usage.Names{})))
		var days []string
		for _, row := range a.Rows {
			days = append(days, cmp.Or(row.name("day"), "all"))
		}
		if got := fmt.Sprint(days, a.Approximate); got != want {
			t.Errorf("%s, hour %d of %s: %s, want %s", parameters, hour, date, got, want)
		}
	}
	const west, east, india = "by=day&tz=America/Los_Angeles", "by=day&tz=Pacific/Kiritimati", "by=day&tz=Asia/Kolkata"
	f(west, "2026-01-20", 7, "[2026-01-19] []")
	f(west, "2026-01-20", 8, "[2026-01-20] []")
	f(west+"&since=2025-07", "2025-07-20", 7, "[2025-07-20] []")
	f(west+"&until=2026-01-19", "2026-01-20", 7, "[2026-01-19] []")
	f(west+"&since=2026-01-20", "2026-01-20", 7, "[] []")
	f(east+"&since=2026-01-21", "2026-01-20", 10, "[2026-01-21] []")
	f(east+"&until=2026-01-20", "2026-01-20", 10, "[] []")

	f(india, "2026-01-20", 17, "[2026-01-20] []")
	f(india, "2026-01-20", 18, "[2026-01-20] [{2026-01-20 split_hour} {2026-01-21 split_hour}]")
	f(india, "2026-01-20", 19, "[2026-01-21] []")

	f(west, "2026-01-20", usage.WholeDay, "[2026-01-20] [{2026-01-19 whole_day} {2026-01-20 whole_day}]")
	f(east, "2026-01-20", usage.WholeDay, "[2026-01-20] [{2026-01-20 whole_day} {2026-01-21 whole_day}]")
	f(west+"&until=2026-01-19", "2026-01-20", usage.WholeDay, "[] [{2026-01-19 whole_day}]")
	f("by=day&tz=Europe/London", "2026-01-20", usage.WholeDay, "[2026-01-20] []")
	f("by=day", "2026-01-20", usage.WholeDay, "[2026-01-20] []")

	// Without days in the rows, only the ends of the period can be approximate.
	f("tz=America/Los_Angeles", "2026-01-20", usage.WholeDay, "[all] []")
	f("tz=America/Los_Angeles&since=2026-01-20", "2026-01-20", usage.WholeDay, "[all] [{2026-01-20 whole_day}]")
}

// It is still the evening before in California. Covers R2641.
func TestNothingCountsUnderTomorrow(t *testing.T) {
	q, _ := parseAt("by=day&since=today&tz=America/Los_Angeles", time.Date(2026, 1, 31, 2, 0, 0, 0, time.UTC))
	a := decode(t, report(q, used("2026-01-31", usage.WholeDay, 1, usage.Names{})))
	if len(a.Rows) != 1 || *a.Rows[0].Day != "2026-01-30" || a.Approximate != nil {
		t.Errorf("%s", a.Text(JSON))
	}
}

// Covers R2641 and R2644.
func TestEveryFormatNamesTheApproximateDays(t *testing.T) {
	totals := []usage.Total{
		used("2026-01-10", usage.WholeDay, 1, usage.Names{}),
		used("2026-01-20", usage.WholeDay, 2, usage.Names{}),
		used("2026-01-21", 18, 3, usage.Names{}),
		used("2026-01-25", 10, 4, usage.Names{}),
	}
	wantFormats(t, "by=day&tz=Asia/Kolkata", totals, map[Format]string{
		CSV: `day,input_tokens,output_tokens,tokens_without_cost,complete_since,tz,approximate
2026-01-10,1,0,0,2026-01-31T12:00:00Z,Asia/Kolkata,whole_day
2026-01-20,2,0,0,2026-01-31T12:00:00Z,Asia/Kolkata,whole_day
2026-01-21,3,0,0,2026-01-31T12:00:00Z,Asia/Kolkata,split_hour whole_day
2026-01-25,4,0,0,2026-01-31T12:00:00Z,Asia/Kolkata,
2026-01-11,0,0,0,2026-01-31T12:00:00Z,Asia/Kolkata,whole_day
2026-01-22,0,0,0,2026-01-31T12:00:00Z,Asia/Kolkata,split_hour
`,
		Table: `DAY         INPUT  OUTPUT
2026-01-10      1       0  (approximate)
2026-01-20      2       0  (approximate)
2026-01-21      3       0  (approximate)
2026-01-25      4       0
TOTAL          10       0

Days in Asia/Kolkata from 2026-01-02 to 2026-01-31; complete since 2026-01-31 12:00:00 UTC.
Approximate on 2026-01-21 to 2026-01-22: totals are kept by the UTC hour, and the one around midnight counts under the day on which it begins.
Approximate on 2026-01-10 to 2026-01-11, 2026-01-20 to 2026-01-21: some totals have no hours, and count under their UTC date.
`,
	})
	wantFormats(t, "since=2026-01-20&until=2026-01-20&tz=Asia/Kolkata", totals, map[Format]string{
		CSV: "project,input_tokens,output_tokens,tokens_without_cost,complete_since,tz,approximate\n,2,0,0,2026-01-31T12:00:00Z,Asia/Kolkata,whole_day\n",
	})
}
