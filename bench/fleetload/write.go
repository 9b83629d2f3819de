package fleetload

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"

	"github.com/sluice-relay/sluice/bench/report"
)

// The files that WriteFiles writes.
const (
	FileJSON = "fleet.json"
	// FilePlot has the highest rates, and FileLatency the latencies on the way there.
	FilePlot    = "fleet.svg"
	FileLatency = "fleet-latency.svg"
)

// WriteFiles writes the figures and their plots into dir.
func (r *Results) WriteFiles(dir string) error {
	text, err := json.MarshalIndent(r, "", " ")
	if err != nil {
		return err
	}
	err = os.WriteFile(filepath.Join(dir, FileJSON), append(text, '\n'), 0o644)
	if plot := r.comparisonPlot(); len(plot.Panels) > 0 {
		err = errors.Join(err, os.WriteFile(filepath.Join(dir, FilePlot), plot.SVG(), 0o644))
	}
	if plot := r.latencyPlot(); len(plot.Panels) > 0 {
		err = errors.Join(err, os.WriteFile(filepath.Join(dir, FileLatency), plot.SVG(), 0o644))
	}
	return err
}

// shown returns each server's median round in a form.
func (r *Results) shown(f Form) (curves []*Curve) {
	for _, s := range f.servers() {
		if c := r.curve(s.name, f); c != nil {
			curves = append(curves, c)
		}
	}
	return curves
}

// latencyPlot has a panel for each form and kind of event that it has. It leaves out steps that
// lost events, because those have no p99.
func (r *Results) latencyPlot() report.RatePlot {
	var plot report.RatePlot
	for _, f := range forms {
		questions := report.RatePanel{Title: f.title() + ": p99 of questions", Limit: questionLimit}
		routine := report.RatePanel{Title: f.title() + ": p99 of routine events", Limit: f.routineLimit()}
		for _, c := range r.shown(f) {
			s := f.contestant(c.Server)
			q := report.RateLine{Name: s.title, Color: s.color, Dashed: !s.delayed}
			e := q
			points := slices.Concat(c.Fixed, c.Points)
			for _, p := range slices.SortedFunc(slices.Values(points), func(a, b Point) int { return cmp.Compare(a.Rate, b.Rate) }) {
				if last, _ := lastAt(points, p.Rate); p != last || !p.complete() {
					continue
				}
				if p.Questions.P99 > 0 {
					q.Points = append(q.Points, report.RatePoint{Rate: p.Rate, Latency: p.Questions.P99})
				}
				if p.Routine.P99 > 0 {
					e.Points = append(e.Points, report.RatePoint{Rate: p.Rate, Latency: p.Routine.P99})
				}
			}
			if len(q.Points) > 0 {
				questions.Lines = append(questions.Lines, q)
			}
			if len(e.Points) > 0 {
				routine.Lines = append(routine.Lines, e)
			}
		}
		for _, panel := range []report.RatePanel{questions, routine} {
			if len(panel.Lines) > 0 {
				plot.Panels = append(plot.Panels, panel)
			}
		}
	}
	return plot
}

// page is a Markdown report in the making.
type page struct{ bytes.Buffer }

func (p *page) linef(format string, args ...any) { _, _ = fmt.Fprintf(p, format+"\n", args...) }

// WriteMarkdown writes the report.
func (r *Results) WriteMarkdown(out io.Writer) error {
	var p page
	p.linef("# Teams and streams\n\n%s. Client processes: %d, on the same cores. The run took %v.\n", r.Machine, r.Clients, r.Took)
	p.linef("Figures are medians of the rounds, with their range in brackets. The servers alternate.")
	p.linef("CPU is in cores. Memory is resident, and the relay's includes the events of earlier steps, which it keeps for replay.")
	r.writeComparison(&p)
	r.writeGoals(&p)
	r.writeOverloads(&p)
	r.writeCaveats(&p)
	if len(r.Flood.Rows) > 0 || slices.ContainsFunc(r.Curves, func(c *Curve) bool { return c.Form != Streams }) {
		r.describeTeams(&p)
	}
	for _, f := range forms {
		curves := r.shown(f)
		if len(curves) == 0 {
			continue
		}
		p.linef("\n## %s", f.title())
		if f == Deployed {
			p.linef("\nTLS, and each team is a fleet whose consumers see nothing else. Three of four consumers offer compression, and agents ping after each event.")
			p.linef("The relay also has a token for each fleet, a synced history and the default number of loops.")
			p.linef("NATS and Centrifugo have no delay and decline compression. They acknowledge each event, which counts as the pong.")
		}
		if f == Streams {
			r.describeStreams(&p)
		}
		writeFixed(&p, r.fixedRows(f))
		r.writeHighest(&p, curves)
		r.writeWrites(&p, f)
	}
	r.Large.write(&p)
	if len(r.Flood.Rows) > 0 {
		p.linef("\n## One fleet floods\n")
		r.Flood.write(&p)
	}
	for _, c := range r.Curves {
		if c.Note != "" {
			p.linef("\nLeft out of round %d, %s: %s.", c.Round, partName(c.Server, c.Form), c.Note)
		}
	}
	_, err := p.WriteTo(out)
	return err
}

// describeTeams writes the load of all forms but Streams.
func (r *Results) describeTeams(p *page) {
	s := r.Shape
	p.linef("\n## The teams' load\n")
	p.linef("%d agents in %d teams publish single events. Of %d consumers, %d follow a session, %d a team, %d all questions and %d everything.",
		s.Agents, s.Teams, s.consumers(), s.OfSession, s.OfTeam, s.OfQuestions, s.OfEverything)
	p.linef("A rate is sustained if for %v nothing is lost, the p99 of routine events is under %v and that of questions under %v.",
		r.Step, routineLimit, questionLimit)
}
