package breakdown

import (
	"encoding/csv"
	"fmt"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/aep/usage"
)

var now = time.Date(2026, 1, 31, 12, 0, 0, 0, time.UTC)

func parse(text string) (Query, error) {
	values, _ := url.ParseQuery(text)
	return ParseQuery(values.Get, now)
}

// Covers R2310.
func TestQueries(t *testing.T) {
	for text, want := range map[string]string{
		"":                                  "{2026-01-02 2026-01-31 [project] json}",
		"since=1d&by=model,+day&format=csv": "{2026-01-31 2026-01-31 [model day] csv}",
		"since=24h":                         "{2026-01-30 2026-01-31",
		"since=2026-01-05T00:30:00+01:00":   "{2026-01-04 2026-01-31",
		"since=2025-12-01&until=2025-12-31": "{2025-12-01 2025-12-31",
		"since=30":                          "since must",
		"until=2025-01-01":                  "{2024-12-03 2025-01-01",
		"until=today":                       "until must",
		"since=2026-02-01":                  "since must not be after the last day, 2026-01-31",
		"by=session":                        "by must",
		"by=day,day":                        "by must",
		"format=xml":                        "format must",
	} {
		q, err := parse(text)
		got := fmt.Sprint(q)
		if err != nil {
			got = err.Error()
		}
		if !strings.HasPrefix(got, want) {
			t.Errorf("%q: %s, want %s", text, got, want)
		}
	}
}

// Covers R2311.
func TestAnAnswerIsBoundedAndLosesNothing(t *testing.T) {
	b := NewBuilder(Query{By: []string{"day", "project"}})
	for i := range 2 * maxRows {
		names := usage.Names{usage.Project: fmt.Sprint(i), usage.Currency: fmt.Sprint(i % 40)}
		b.Add("f", usage.Total{Day: usage.Day(i % 2), Names: names, Amounts: usage.Amounts{Input: 1, Cost: usage.CostUnits}})
	}
	a := b.Answer(now)
	last := a.Rows[len(a.Rows)-1]
	if len(a.Rows) != maxRows+2 || *last.Project != usage.Other || *last.Day != "1970-01-02" || last.InputTokens != maxRows/2 {
		t.Errorf("%d rows, the last %+v", len(a.Rows), last)
	}
	if len(a.Total.Cost) != maxCurrencies+1 || a.Total.InputTokens != 2*maxRows {
		t.Errorf("%+v", a.Total)
	}
}

// Covers R2312.
func FuzzANameStaysText(f *testing.F) {
	for _, name := range []string{"=1+1", " +1", "-1", "@SUM(1)", "\t=1", "a;=1", `a;"=1`, "\x1b[2J\n=1", "\u202e", ";;=1;=2", "shop"} {
		f.Add(name)
	}
	f.Fuzz(func(t *testing.T, name string) {
		b := NewBuilder(Query{By: []string{"person", "project"}})
		b.Add("f", usage.Total{Names: usage.Names{name, name, "", "", name}, Amounts: usage.Amounts{Input: 1}})
		a := b.Answer(now)
		text := string(a.Text(CSV))
		if records, err := csv.NewReader(strings.NewReader(text)).ReadAll(); err != nil || len(records) != 2 {
			t.Fatalf("%q: %v", text, err)
		}
		for _, part := range strings.FieldsFunc(text, func(r rune) bool { return strings.ContainsRune(",;\n\r\t", r) }) {
			if strings.IndexAny(strings.TrimLeft(part, ` "`), "=+-@") == 0 {
				t.Errorf("%q has the formula %q", text, part)
			}
		}
		if table := string(a.Text(Table)); strings.ContainsAny(table, "\x1b\r\t\u202e") || strings.Count(table, "\n") != 6 {
			t.Errorf("%q", table)
		}
	})
}

func FuzzQuery(f *testing.F) {
	f.Add("since=30d&until=2026-01-31&by=day,person&format=table")
	f.Fuzz(func(t *testing.T, text string) {
		if q, err := parse(text); err == nil && (q.Until < q.Since || len(NewBuilder(q).Answer(now).Text(q.Format)) == 0) {
			t.Errorf("%+v", q)
		}
	})
}

func TestATableAlignsWideNames(t *testing.T) {
	b := NewBuilder(Query{By: []string{"project"}})
	b.Add("", usage.Total{Names: usage.Names{"店舗管理"}, Amounts: usage.Amounts{Input: 1, Priced: 1}})
	const want = "PROJECT   INPUT  OUTPUT\n" +
		"店舗管理      1       0\n" +
		"TOTAL         1       0\n"
	if got := string(b.Answer(time.Time{}).Text(Table)); !strings.HasPrefix(got, want) {
		t.Errorf("got\n%swant\n%s", got, want)
	}
}
