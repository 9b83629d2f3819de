package fleetload

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// steps is one server's step at one rate, in each round.
type steps []Point

func (s steps) spread(of func(Point) float64) (values spread) {
	for _, p := range s {
		values = append(values, of(p))
	}
	return values
}

func (s steps) median(of func(Point) float64) float64 { return s.spread(of).median() }

// p99 is empty for a kind that the steps do not have.
func (s steps) p99(of func(Point) Latency) string {
	median := s.median(func(p Point) float64 { return float64(of(p).P99) })
	if median == 0 {
		return ""
	}
	return millis(time.Duration(median))
}

// columns are the headings of steps.cells.
const columns = "Server CPU | Client CPU | Sent, MB/s | Questions, p99 | Routine, p99 | Memory"

// noCells stands for steps.cells where there is no step.
const noCells = "| | | | |"

func (s steps) cells() string {
	return fmt.Sprintf("%s | %.2f | %s | %s | %s | %.0f MB", s.spread(serverCores).text("%.3f"),
		s.median(func(p Point) float64 { return p.ClientCores }), s.spread(megabytes).text("%.1f"),
		s.p99(func(p Point) Latency { return p.Questions }), s.p99(func(p Point) Latency { return p.Routine }),
		s.median(func(p Point) float64 { return float64(p.MemoryBytes) / 1e6 }))
}

// verdict says in how many rounds the rate was sustained. In that many more, it was
// beyond the server's limit.
func (s steps) verdict(beyond int) string {
	sustained, faults := 0, ""
	for _, p := range s {
		if p.sustained() {
			sustained++
		} else if !p.complete() {
			faults = "; " + p.faults()
		}
	}
	if beyond > 0 {
		faults += fmt.Sprintf("; not tried in %d, where the search had already failed", beyond)
	}
	return fmt.Sprintf("%d of %d%s", sustained, len(s)+beyond, faults)
}

// fixedRow is one server at one fixed rate.
type fixedRow struct {
	contestant *contestant
	rate       float64
	at         steps
	beyond     int // rounds in which the rate was not tried
}

// fixedRows returns a row for each fixed rate of a form, and each server that got to it.
func (r *Results) fixedRows(f Form) (rows []fixedRow) {
	var rates []float64
	for _, c := range r.Curves {
		rates = append(rates, c.Beyond...)
		for _, p := range c.Fixed {
			rates = append(rates, p.Rate)
		}
	}
	slices.Sort(rates)
	for _, rate := range slices.Compact(rates) {
		for _, s := range f.servers() {
			row := fixedRow{contestant: &s, rate: rate}
			for _, c := range r.rounds(s.name, f) {
				row.at = append(row.at, slices.DeleteFunc(slices.Clone(c.Fixed), func(p Point) bool { return p.Rate != rate })...)
				if slices.Contains(c.Beyond, rate) {
					row.beyond++
				}
			}
			if len(row.at)+row.beyond > 0 {
				rows = append(rows, row)
			}
		}
	}
	return rows
}

// writeFixed writes steps at fixed rates.
func writeFixed(p *page, rows []fixedRow) {
	p.linef("\n| Server | Events/s | %s | Sustained |\n|---|--:|--:|--:|--:|--:|--:|--:|---|", columns)
	for _, row := range rows {
		cells := noCells
		if len(row.at) > 0 {
			cells = row.at.cells()
		}
		p.linef("| %s | %.0f | %s | %s |", row.contestant.title, row.rate, cells, row.at.verdict(row.beyond))
	}
}

// writeWrites writes how often the servers write and wake up at the fixed rates.
func (r *Results) writeWrites(p *page, f Form) {
	p.linef("\nWrites a second: to all consumers, and to one consumer of each kind. Brackets have what the load needs.\n")
	p.linef("| Server | Events/s | All | Session | Team | Questions | Everything | To agents | Pongs, p99 | All `write` calls | Wake-ups/s |")
	p.linef("|---|--:|--:|--:|--:|--:|--:|--:|--:|--:|--:|")
	shape := r.Shape
	if f == Streams {
		shape = r.Streams
	}
	counts := [...]int{followsSession: shape.OfSession, shape.OfTeam, shape.OfQuestions, shape.OfEverything}
	for _, row := range r.fixedRows(f) {
		s, at := row.contestant, row.at
		if len(at) == 0 {
			continue
		}
		pair := func(format string, of func(Writes) float64) string {
			return fmt.Sprintf(format+" ("+format+")",
				at.median(func(p Point) float64 { return of(p.Writes) }), at.median(func(p Point) float64 { return of(p.Needed) }))
		}
		cells := []string{pair("%.0f", Writes.toConsumers)}
		for kind := followsSession; kind <= followsEverything; kind++ {
			cell := ""
			if counts[kind] > 0 {
				cell = pair("%.2f", func(w Writes) float64 { return w[kind] / float64(counts[kind]) })
			}
			cells = append(cells, cell)
		}
		pongs := at.p99(func(p Point) Latency { return p.Pongs })
		calls := ""
		if s.isRelay() {
			calls = fmt.Sprintf("%.0f", at.median(func(p Point) float64 { return p.WriteCalls }))
		}
		p.linef("| %s | %.0f | %s | %s | %s | %s | %.0f |", s.title, at[0].Rate, strings.Join(cells, " | "),
			pair("%.0f", func(w Writes) float64 { return w[publishes] }), pongs, calls, at.median(func(p Point) float64 { return p.WakeUps }))
	}
}

// writeHighest writes each server's highest rate, and the median round's step there.
func (r *Results) writeHighest(p *page, curves []*Curve) {
	head := "\n| Server | Highest events/s | Fails at | " + columns + " |\n|---|--:|--:|--:|--:|--:|--:|--:|--:|\n"
	for _, c := range curves {
		if len(c.Points) == 0 {
			continue
		}
		var highest spread
		for _, round := range r.rounds(c.Server, c.Form) {
			highest = append(highest, round.Highest)
		}
		failed, cells := "not found", noCells
		if c.Failed > 0 {
			failed = fmt.Sprintf("%.0f", c.Failed)
		}
		if at, ok := lastAt(c.Points, c.Highest); ok {
			cells = steps{at}.cells()
		}
		p.linef("%s| %s | %s | %s | %s |", head, c.Form.contestant(c.Server).title, highest.text("%.0f"), failed, cells)
		head = ""
	}
}

// writeCaveats says where the client or the hypervisor may have decided a figure.
func (r *Results) writeCaveats(p *page) {
	p.linef("\n## Caveats")
	var repeated, kept int
	head := "\n"
	for _, c := range r.Curves {
		repeated += len(c.Discarded)
		for i, at := range slices.Concat(c.Fixed, c.Points) {
			if at.disturbed() && (i < len(c.Fixed) || !at.sustained()) {
				kept++
			}
		}
		at, ok := lastAt(c.Points, c.Failed)
		cause := ""
		switch {
		case !ok:
		case at.ServerCores+at.ClientCores >= 0.95*float64(r.Machine.Cores):
			cause = "The server and the client filled all cores"
		case at.clientBound():
			cause = "The client may be the limit"
		}
		if cause != "" {
			p.linef("%s- %s for %s in round %d: at %.0f events/s, the server used %.2f cores, and the client %.2f with a lag of %s.",
				head, cause, partName(c.Server, c.Form), c.Round, at.Rate, at.ServerCores, at.ClientCores, millis(at.ClientLag))
			head = ""
		}
	}
	if head != "" && slices.ContainsFunc(r.Curves, func(c *Curve) bool { return c.Failed > 0 }) {
		p.linef("\nNo search ended with all cores full, or with a busy client that lagged by %v.", questionLimit/2)
	}
	p.linef("\nSteps repeated because the hypervisor took over %.0f%% of the time: %d. Fixed or failed steps that count although it did: %d.", 100*maxStolen, repeated, kept)
}
