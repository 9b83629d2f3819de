package fleetload

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/sluice-relay/sluice/bench/report"
)

// The goals of each row.
const (
	questionGoal = 50 * time.Millisecond  // the p99 stays under it
	slowerGoal   = 100 * time.Millisecond // the most that a call's p99 may exceed the calm one
	floodGoal    = 3                      // a flood gets at least one part in so many of its rate alone
)

// calm returns the calm row of the i-th row's round.
func (t *Table) calm(i int) Row {
	for t.Rows[i].Act != calmAct {
		i--
	}
	return t.Rows[i]
}

// misses returns the goals that the i-th row misses.
func (t *Table) misses(i int) (missed []string) {
	row, calm := t.Rows[i], t.calm(i)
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

func (t *Table) verdict(i int) string {
	if missed := t.misses(i); len(missed) > 0 {
		return "missed: " + strings.Join(missed, "; ")
	}
	return "met"
}

// WriteMarkdown writes the report.
func (t *Table) WriteMarkdown(out io.Writer) error {
	var p page
	p.linef("# Noisy neighbours\n\n%s.\n", report.Describe())
	t.write(&p)
	_, err := p.WriteTo(out)
	return err
}

func (t *Table) write(p *page) {
	calm := t.Rows[0]
	p.linef("%d fleets with their own tokens have %d agents and %d consumers, and publish %.0f events a second in all.",
		t.Shape.Teams, t.Shape.Agents, t.Shape.consumers(), calm.Usual.Rate)
	p.linef("Each row has a new relay with TLS, a synced history of %d MiB, a delay of %v, the default loops and no limits.", historyBytes(t.Shape)>>20, delay)
	p.linef("For %v, one fleet does what the row says. The others add %d questions, and %d each of requests, exports and pages of history.",
		t.Step, calm.Questions.Count, calm.Requests.Count)
	p.linef("Times are p99s, and brackets have the difference from the calm row.\n")
	p.linef("The goals: questions take under %v, no call is refused or over %v slower, the history loses nothing, and a flood gets 1/%d of its rate alone.\n",
		questionGoal, slowerGoal, floodGoal)
	p.linef("| One fleet | The others' questions | Their rows | Requests | Exports | Pages | Events lost | Goals |\n|---|--:|--:|--:|--:|--:|--:|---|")
	for i, r := range t.Rows {
		calm := t.calm(i)
		p.linef("| %s | %s | %s | %s | %s | %s | %d | %s |", r.title(), r.Questions.cell(), r.Rows.cell(),
			r.Requests.against(calm.Requests), r.Exports.against(calm.Exports), r.Pages.against(calm.Pages), r.EventsLost, t.verdict(i))
	}
	p.linef("\nThe usual questions are few, and reach all of a team's consumers. A client's lag is part of the times that it measures.")
	p.linef("So is the time that the hypervisor takes: a slow row that lost over %.0f%% is measured once more.\n", 100*maxStolen)
	p.linef("| One fleet | It got | Refused | The relay grew by | Usual questions | Routine events | Server CPU | Client CPU | Lag: client; probe | Stolen |")
	p.linef("|---|---|--:|--:|--:|--:|--:|--:|--:|--:|")
	for _, r := range t.Rows {
		got, at := r.Did, r.Usual
		if r.Alone > 0 {
			got = fmt.Sprintf("%.0f events/s, %.2fx of %.0f alone, of which its consumers got %.0f", r.Rate, r.Rate/r.Alone, r.Alone, r.AloneDelivered)
		}
		p.linef("| %s | %s | %d | %.0f MB | %s | %s | %.2f | %.2f | %s; %s | %.0f%% |", r.title(), got, r.Refused, float64(r.GrowthBytes)/1e6,
			millis(at.Questions.P99), millis(at.Routine.P99), at.ServerCores, at.ClientCores, millis(at.ClientLag), millis(r.ProbeLag), 100*at.Stolen)
	}
}

func (r Row) title() string {
	return acts[slices.IndexFunc(acts, func(a act) bool { return a.name == r.Act })].title
}

func (s Sample) cell() string {
	if s.Count == 0 {
		return "not measured"
	}
	if s.Failed > 0 {
		return fmt.Sprintf("%d failed, %s", s.Failed, millis(s.P99))
	}
	return millis(s.P99)
}

func (s Sample) against(calm Sample) string {
	if s == calm || s.Count == 0 {
		return s.cell()
	}
	return fmt.Sprintf("%s (%+d)", s.cell(), (s.P99 - calm.P99).Milliseconds())
}
