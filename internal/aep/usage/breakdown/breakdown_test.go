package breakdown

import (
	"encoding/csv"
	"encoding/json"
	"fmt"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/aep/usage"
)

var now = time.Date(2026, 1, 31, 12, 0, 0, 0, time.UTC)

func parseAt(text string, at time.Time) (Query, error) {
	values, _ := url.ParseQuery(text)
	return ParseQuery(values.Get, at)
}

func query(t testing.TB, text string) Query {
	t.Helper()
	q, err := parseAt(text, now)
	if err != nil {
		t.Fatal(err)
	}
	return q
}

// used returns a total of tokens that have a cost.
func used(date string, hour int, tokens int64, names usage.Names) usage.Total {
	day, _ := usage.ParseDay(date)
	return usage.Total{Day: day, Hour: hour, Names: names, Amounts: usage.Amounts{Input: tokens, Priced: tokens}}
}

// report adds the totals that the relay would read for a query.
func report(q Query, totals ...usage.Total) string {
	b := NewBuilder(q, func() {})
	first, last := q.UTCDays()
	for _, total := range totals {
		if first <= total.Day && total.Day <= last {
			b.Add("f", total)
		}
	}
	return string(b.Text(now, ""))
}

func decode(t *testing.T, text string) (a Answer) {
	t.Helper()
	if err := json.Unmarshal([]byte(text), &a); err != nil {
		t.Fatal(err)
	}
	return a
}

// wantFormats checks the table and the CSV, as both the relay and the command write them.
func wantFormats(t *testing.T, parameters string, totals []usage.Total, want map[Format]string) {
	t.Helper()
	answer := decode(t, report(query(t, parameters), totals...))
	for format, text := range want {
		if got := report(query(t, parameters+"&format="+string(format)), totals...); got != text {
			t.Errorf("the relay writes\n%swant\n%s", got, text)
		}
		if got := string(answer.Text(format)); got != text {
			t.Errorf("the command writes\n%swant\n%s", got, text)
		}
	}
}

// Covers R2310, R2640 and R2642.
func TestQueries(t *testing.T) {
	for text, want := range map[string]string{
		"":                                  "2026-01-02 2026-01-31 [project] json",
		"since=1d&by=model,+day&format=csv": "2026-01-31 2026-01-31 [model day] csv",
		"since=24h":                         "2026-01-30 2026-01-31",
		"since=1.25d":                       "2026-01-31 2026-01-31",
		"since=0d":                          "2026-01-31 2026-01-31",
		"since=2026-01-05T00:30:00+01:00":   "2026-01-04 2026-01-31",
		"since=2025-12-01&until=2025-12-31": "2025-12-01 2025-12-31",
		"until=2025-01-01":                  "2024-12-03 2025-01-01",
		"since=1w&until=today":              "2026-01-25 2026-01-31",
		"since=2w&until=1w":                 "2026-01-18 2026-01-24",
		"since=yesterday&until=yesterday":   "2026-01-30 2026-01-30",
		"since=2024-02&until=2024-02":       "2024-02-01 2024-02-29",
		"since=2025-12":                     "2025-12-01 2026-01-31",

		"since=yesterday&tz=Pacific/Auckland":               "2026-01-31 2026-02-01",
		"since=1d&tz=Etc/GMT+12":                            "2026-01-31 2026-01-31",
		"since=1h&tz=Etc/GMT%2B12":                          "2026-01-30 2026-01-31",
		"since=2026-01-05T07:59:00Z&tz=America/Los_Angeles": "2026-01-04 2026-01-31",
		"since=90d&tz=Etc/GMT-12":                           "2025-11-04 2026-02-01",
		"since=90d&tz=America/Argentina/Buenos_Aires":       "2025-11-03 2026-01-31",

		"since=30":           "since must be a date",
		"since=w":            "since must be a date",
		"since=-1w":          "since must be a date",
		"since=99999999w":    "since must be a date",
		"since=2025-13":      "since must be a date",
		"until=tomorrow":     "until must be a date",
		"since=2026-02-01":   "since must not be after the last day, 2026-01-31",
		"by=session":         "by must",
		"by=day,day":         "by must",
		"format=xml":         "format must",
		"tz=Mars/Olympus":    "tz must",
		"tz=America":         "tz must",
		"tz=Local":           "tz must",
		"tz=localtime":       "tz must",
		"tz=Europe/../Japan": "tz must",
	} {
		q, err := parseAt(text, now)
		got := fmt.Sprintf("%s %s %s %s", q.Since, q.Until, q.By, q.Format)
		if err != nil {
			got = err.Error()
		}
		if !strings.HasPrefix(got, want) {
			t.Errorf("%q: %s, want %s", text, got, want)
		}
	}
}

// The last 24 hours reach into the day before yesterday here. Covers R2642.
func TestDaysAreCountedOnTheCalendar(t *testing.T) {
	afterAShortDay := time.Date(2026, 3, 9, 7, 30, 0, 0, time.UTC)
	q, err := parseAt("since=2d&until=1d&tz=America/Los_Angeles", afterAShortDay)
	if got := fmt.Sprint(q.Since, q.Until); err != nil || got != "2026-03-08 2026-03-08" {
		t.Error(got, err)
	}
}

func FuzzQuery(f *testing.F) {
	f.Add("since=30d&until=2026-01-31&by=day,person&format=table")
	f.Add("since=2025-12&until=1w&tz=Asia/Kolkata&format=csv&large=1")
	f.Fuzz(func(t *testing.T, text string) {
		q, err := parseAt(text, now)
		if err == nil && (q.Until < q.Since || report(q, used("2026-01-20", 18, 1, usage.Names{})) == "") {
			t.Errorf("%+v", q)
		}
	})
}

// Covers R2312.
func FuzzANameStaysText(f *testing.F) {
	for _, name := range []string{"=1+1", " +1", "-1", "@SUM(1)", "\t=1", "a;=1", `a;"=1`, "\x1b[2J\n=1", "\u202e", ";;=1;=2", "shop", `"rows":[`} {
		f.Add(name)
	}
	f.Fuzz(func(t *testing.T, name string) {
		name = strings.ToValidUTF8(name, "?") // as in the totals
		total := used("2026-01-31", 0, 1, usage.Names{name, name, "", "", name})
		a := decode(t, report(query(t, "by=person,project"), total))
		text := string(a.Text(CSV))
		if records, err := csv.NewReader(strings.NewReader(text)).ReadAll(); err != nil || len(records) != 2 {
			t.Fatalf("%q: %v", text, err)
		}
		for _, part := range strings.FieldsFunc(text, func(r rune) bool { return strings.ContainsRune(",;\n\r\t", r) }) {
			if strings.IndexAny(strings.TrimLeft(part, ` "`), "=+-@") == 0 {
				t.Errorf("%q has the formula %q", text, part)
			}
		}
		if table := string(a.Text(Table)); strings.ContainsAny(table, "\x1b\r\t\u202e") || strings.Count(table, "\n") != 5 {
			t.Errorf("%q", table)
		}
	})
}

// These are the bytes that 1.1.0 writes. Covers R2644.
func TestAPlainReportHasNothingFurther(t *testing.T) {
	moved := usage.Names{usage.Project: "moved", usage.Currency: "EUR"}
	totals := []usage.Total{
		used("2026-01-30", usage.WholeDay, 1, usage.Names{"店舗管理"}),
		used("2026-01-31", 3, 2, usage.Names{"店舗管理"}),
		used("2026-01-31", 3, 5, moved),
		used("2026-01-31", usage.WholeDay, -5, moved),
	}
	wantFormats(t, "", totals, map[Format]string{
		JSON: `{"since":"2026-01-02","until":"2026-01-31","complete_since":"2026-01-31T12:00:00Z","by":["project"],` +
			`"rows":[{"project":"店舗管理","input_tokens":3,"output_tokens":0,"tokens_without_cost":0,"cost":{}}],` +
			`"total":{"input_tokens":3,"output_tokens":0,"tokens_without_cost":0,"cost":{}}}` + "\n",
		CSV: "project,input_tokens,output_tokens,tokens_without_cost,complete_since\n店舗管理,3,0,0,2026-01-31T12:00:00Z\n",
		Table: "PROJECT   INPUT  OUTPUT\n" +
			"店舗管理      3       0\n" +
			"TOTAL         3       0\n\n" +
			"UTC days from 2026-01-02 to 2026-01-31; complete since 2026-01-31 12:00:00.\n",
	})
}
