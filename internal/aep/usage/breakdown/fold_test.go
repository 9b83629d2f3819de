package breakdown

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/aep/usage"
)

// Covers R2643 and R2644.
func TestAProjectNamedOtherIsNotTheOverflow(t *testing.T) {
	totals := []usage.Total{
		used("2026-01-31", 0, 1, usage.Names{usage.Project: usage.Overflow}),
		used("2026-01-31", 0, 2, usage.Names{usage.Project: "other"}),
		used("2026-01-31", 0, 4, usage.Names{usage.Project: "shop", usage.Person: usage.Overflow}),
	}
	wantFormats(t, "by=project", totals, map[Format]string{
		JSON: `{"since":"2026-01-02","until":"2026-01-31","complete_since":"2026-01-31T12:00:00Z","by":["project"],"rows":[` +
			`{"project":"other","input_tokens":2,"output_tokens":0,"tokens_without_cost":0,"cost":{}},` +
			`{"project":"shop","input_tokens":4,"output_tokens":0,"tokens_without_cost":0,"cost":{}},` +
			`{"project":"other","input_tokens":1,"output_tokens":0,"tokens_without_cost":0,"cost":{},"folded":["project"]}],` +
			`"total":{"input_tokens":7,"output_tokens":0,"tokens_without_cost":0,"cost":{}},` +
			`"folded":[{"limit":"totals","names":["project"],"input_tokens":1,"output_tokens":0,"tokens_without_cost":0,"cost":{}}]}` + "\n",
		CSV: `project,input_tokens,output_tokens,tokens_without_cost,complete_since,folded
other,2,0,0,2026-01-31T12:00:00Z,
shop,4,0,0,2026-01-31T12:00:00Z,
other,1,0,0,2026-01-31T12:00:00Z,project
`,
		Table: `PROJECT  INPUT  OUTPUT
other        2       0
shop         4       0
other        1       0  (folded: project)
TOTAL        7       0

UTC days from 2026-01-02 to 2026-01-31; complete since 2026-01-31 12:00:00.
Folded into "other" by project, so named figures may be too low: 1 token. Cause: the relay's totals were full.
`,
	})
	if a := decode(t, report(query(t, "by=model"), totals...)); a.Folded != nil {
		t.Errorf("no model was folded, but the report says %+v", a.Folded)
	}
}

// Covers R2311 and R2643.
func TestFurtherCurrenciesAreFolded(t *testing.T) {
	var totals []usage.Total
	for i := range maxCurrencies + 3 {
		total := used("2026-01-31", 0, 1, usage.Names{usage.Currency: fmt.Sprint("C", i)})
		total.Cost = usage.CostUnits
		totals = append(totals, total)
	}
	a := decode(t, report(query(t, ""), totals...))
	got := fmt.Sprint(len(a.Total.Cost), a.Total.Cost[usage.Other], a.Rows[0].Folded, a.Folded)
	if want := "17 3 [currency] [{currencies [currency] {3 0 0 map[other:3]}}]"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

// Covers R2311 and R2643.
func TestFurtherRowsAreFoldedOnTheirDay(t *testing.T) {
	b := NewBuilder(query(t, "by=day,project"), func() {})
	total := used("2026-01-31", 0, 1, usage.Names{})
	for i := range maxRows + 10 {
		total.Names[usage.Project] = fmt.Sprint(i)
		b.Add("f", total)
	}
	b.Add("f", used("2026-01-31", 1, 100, usage.Names{usage.Project: "0"}))
	b.Add("f", used("2026-01-30", 1, 1000, usage.Names{usage.Project: "0"}))
	var got []string
	for _, g := range append([]*group{b.groups[0]}, b.groups[maxRows:]...) {
		row := b.rowOf(g)
		got = append(got, fmt.Sprintf("%s %s %d", *row.Day, *row.Project, row.InputTokens))
	}
	if want := []string{"2026-01-31 0 101", "2026-01-31 other 10", "2026-01-30 other 1000"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
	if got := fmt.Sprint(b.folded()); got != "[{rows [project] {1010 0 0 map[]}}]" || len(b.names) > maxRows+2 {
		t.Errorf("%s, with %d names", got, len(b.names))
	}
}

// Covers R2311.
func TestATableCountsItsPadding(t *testing.T) {
	q := query(t, "by=project,person&format=table")
	q.maxBytes = 30_000
	long := strings.Repeat("x", 128)
	totals := []usage.Total{used("2026-01-31", 0, 1, usage.Names{long, long})}
	for i := range 200 {
		totals = append(totals, used("2026-01-31", 0, 1, usage.Names{fmt.Sprint(i)}))
	}
	if text := report(q, totals...); len(text) > q.maxBytes || !strings.Contains(text, "too large") {
		t.Errorf("%d bytes, ending in %s", len(text), text[len(text)-200:])
	}
}

// Covers R2311 and R2645.
func TestTwoThousandPeopleAreExact(t *testing.T) {
	var totals []usage.Total
	for i := range 2000 * 10 * 5 {
		person := i / 50
		totals = append(totals, used("2026-01-31", 0, int64(1+person), usage.Names{
			usage.Person:  fmt.Sprintf("developer-%04d@example.com", person),
			usage.Project: fmt.Sprintf("github.com/example/repository-%d", (person+i/5%10)%300),
			usage.Model:   fmt.Sprintf("claude-sonnet-4-%d-20250929", i%5),
		}))
	}
	text := report(query(t, "by=person,project,model&large=1"), totals...)
	a := decode(t, text)
	if len(a.Rows) != len(totals) || a.Folded != nil || len(text) < 16<<20 {
		t.Fatalf("%d rows in %d bytes, and folded %+v", len(a.Rows), len(text), a.Folded)
	}
	for i, row := range a.Rows {
		if row.InputTokens != int64(1+i/50) {
			t.Fatalf("row %d has %d tokens", i, row.InputTokens)
		}
	}

	// The command of 1.1.0 does not ask for a large answer, and would refuse one.
	text = report(query(t, "by=person,project,model"), totals...)
	small := decode(t, text)
	var sum int64
	for _, row := range small.Rows {
		sum += row.InputTokens
	}
	if len(text) > 16<<20 || sum != a.Total.InputTokens || len(small.Folded) != 1 {
		t.Fatalf("%d bytes, %d of %d tokens, and folded %+v", len(text), sum, a.Total.InputTokens, small.Folded)
	}
	if rest := small.Rows[len(small.Rows)-1]; small.Folded[0].Limit != "size" || small.Folded[0].InputTokens != rest.InputTokens {
		t.Errorf("folded %+v into %+v", small.Folded, rest)
	}
}
