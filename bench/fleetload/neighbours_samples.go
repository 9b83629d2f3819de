package fleetload

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/sluice-relay/sluice/bench/results"
)

// The goals of each row.
const (
	questionGoal = 50 * time.Millisecond  // the p99 stays under it
	slowerGoal   = 100 * time.Millisecond // the most that a call's p99 may exceed the calm one
	floodGoal    = 3                      // a flood gets at least one part in so many of its rate alone
)

// misses returns the goals that a row misses.
func (t *Table) misses(row Row) (missed []string) {
	calm := row // a run that was interrupted may lack the calm row
	if i := slices.IndexFunc(t.Rows, func(r Row) bool { return r.Act == calmAct && r.Round == row.Round }); i >= 0 {
		calm = t.Rows[i]
	}
	note := func(miss bool, text string) {
		if miss {
			missed = append(missed, text)
		}
	}
	calls := func(kind string, got, calm Sample) {
		note(got.Failed > 0, kind+" refused")
		note(got.P99-calm.P99 > slowerGoal, kind+" slow")
	}
	note(row.Questions.P99 >= questionGoal, "questions slow")
	note(row.Questions.Failed > 0, "questions missing")
	note(row.Rows.Failed > 0, "rows missing")
	calls("requests", row.Requests, calm.Requests)
	calls("exports", row.Exports, calm.Exports)
	calls("pages", row.Pages, calm.Pages)
	note(row.EventsLost > 0, "history lost")
	note(row.Rate*floodGoal < row.Alone, "flood held too much")
	note(!row.Usual.complete(), row.Usual.faults())
	note(row.Fault != "", "not fully measured ("+strings.Join(strings.Fields(row.Fault), " ")+")")
	return missed
}

// rowMeasures are those of a row, beside stepMeasures for its usual load.
var rowMeasures = struct {
	questions, rows, requests, exports, pages, failed, lost, missed results.Measure
	did, refused, rate, alone, delivered, growth, lag               results.Measure
}{
	questions: results.Measure{Name: "their questions", Unit: results.Nanos},
	rows:      results.Measure{Name: "their rows", Unit: results.Nanos},
	requests:  results.Measure{Name: "requests", Unit: results.Nanos},
	exports:   results.Measure{Name: "exports", Unit: results.Nanos},
	pages:     results.Measure{Name: "pages", Unit: results.Nanos},
	failed:    results.Measure{Name: "failed", Unit: results.Count},
	lost:      results.Measure{Name: "events lost", Unit: results.Count},
	missed:    results.Measure{Name: "goals missed", Unit: results.Count},
	did:       results.Measure{Name: "done", Unit: results.Count},
	refused:   results.Measure{Name: "refused", Unit: results.Count},
	rate:      results.Measure{Name: "its events/s", Unit: results.Count},
	alone:     results.Measure{Name: "events/s alone", Unit: results.Count},
	delivered: results.Measure{Name: "of which its consumers got", Unit: results.Count},
	growth:    results.Measure{Name: "the relay grew by", Unit: results.Bytes},
	lag:       results.Measure{Name: "probe's lag, p99", Unit: results.Nanos},
}

// addSamples adds one for each row. Its note names the goals that it misses.
func (t *Table) addSamples(l *sampleList) {
	m := &rowMeasures
	for _, r := range t.Rows {
		i := slices.IndexFunc(acts, func(a act) bool { return a.name == r.Act })
		if i < 0 {
			continue
		}
		s := results.Sample{Key: results.Key{Load: acts[i].load(), Server: sluiceDelay}, Round: max(r.Round, 1), Stolen: r.Usual.Stolen}
		missed := t.misses(r)
		if len(missed) > 0 {
			s.Note = "missed: " + strings.Join(missed, "; ")
		}
		values := []results.Value{m.missed.Of(float64(len(missed)))}
		if r.Questions.Count > 0 {
			failed := r.Questions.Failed + r.Rows.Failed + r.Requests.Failed + r.Exports.Failed + r.Pages.Failed
			values = append(slices.Concat(values, r.Usual.values()),
				m.questions.Time(r.Questions.P99), m.rows.Time(r.Rows.P99), m.requests.Time(r.Requests.P99), m.exports.Time(r.Exports.P99),
				m.pages.Time(r.Pages.P99), m.failed.Of(float64(failed)), m.lost.Of(float64(r.EventsLost)),
				m.refused.Of(float64(r.Refused)), m.growth.Of(float64(r.GrowthBytes)), m.lag.Time(r.ProbeLag))
		}
		if r.Alone > 0 {
			values = append(values, m.rate.Of(r.Rate), m.alone.Of(r.Alone), m.delivered.Of(r.AloneDelivered))
		}
		number, _, _ := strings.Cut(r.Did, " ")
		if done, err := strconv.ParseFloat(number, 64); err == nil {
			values = append(values, m.did.Of(done))
		}
		l.add(s, values...)
	}
}

// tables says how the rows are shown.
func (t *Table) tables() []results.Table {
	m, usual := &rowMeasures, &stepMeasures
	loads := []string{act{title: "*"}.load()}
	var counts []string
	for _, a := range acts {
		if a.counts != "" {
			counts = append(counts, a.counts+" ("+a.name+")")
			loads = append(loads, a.load()) // a pattern's star matches no slash
		}
	}
	return []results.Table{
		{
			Title: "What a noisy fleet costs the others", Loads: loads,
			Note: fmt.Sprintf("%d fleets with their own tokens have %d agents and %d consumers. Each row has a new relay with TLS, a synced history of %d MiB, "+
				"a delay of %v, the default loops and no limits. For %v, one fleet does what the row says. The others add %d questions a second, "+
				"and %d each of requests, exports and pages of history. Times are p99s.\n\n"+
				"The goals: questions take under %v, no call is refused or over %v slower than in the calm row, the history loses nothing, "+
				"and a flood gets 1/%d of its rate alone. A slow row that the hypervisor has disturbed is measured once more.",
				t.Shape.Teams, t.Shape.Agents, t.Shape.consumers(), historyBytes(t.Shape)>>20, delay, t.Step, questionRate, callRate, questionGoal, slowerGoal, floodGoal),
			Measures: []results.Measure{m.questions, m.rows, m.requests, m.exports, m.pages, m.failed, m.lost, m.missed},
		},
		{
			Title: "What the noisy fleet got", Loads: loads,
			Note:     "`done` counts " + strings.Join(counts, ", ") + ".",
			Measures: []results.Measure{m.did, m.refused, m.rate, m.alone, m.delivered, m.growth},
		},
		{
			Title: "The usual load beside the noisy fleet", Loads: loads,
			Note:     "Its questions are few, and reach all of a team's consumers. A client's lag is part of the times that it measures.",
			Measures: []results.Measure{results.EventsPerSecond, usual.questions, usual.routine, usual.serverCores, usual.clientCores, usual.clientLag, m.lag},
		},
	}
}
