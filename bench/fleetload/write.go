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
	FilePlot = "fleet.svg"
)

var transports = []struct {
	title  string
	secure bool
}{{"Plain", false}, {"TLS", true}}

// WriteFiles writes the figures and their plot into dir.
func (r *Results) WriteFiles(dir string) error {
	text, err := json.MarshalIndent(r, "", " ")
	if err != nil {
		return err
	}
	err = os.WriteFile(filepath.Join(dir, FileJSON), append(text, '\n'), 0o644)
	if plot := r.plot(); len(plot.Panels) > 0 {
		err = errors.Join(err, os.WriteFile(filepath.Join(dir, FilePlot), plot.SVG(), 0o644))
	}
	return err
}

// shown returns the curves of a transport, the relay's first.
func (r *Results) shown(secure bool) (curves []*Curve) {
	for _, name := range []string{"sluice-delay", "sluice", "bun-delay", "bun", "nats", "centrifugo"} {
		if c := r.curve(name, secure); c != nil {
			curves = append(curves, c)
		}
	}
	return curves
}

// plot has a panel for each transport and kind of event. It leaves out steps that
// lost events, because those have no p99.
func (r *Results) plot() report.RatePlot {
	var plot report.RatePlot
	for _, t := range transports {
		questions := report.RatePanel{Title: t.title + ": p99 of questions", Limit: questionLimit}
		routine := report.RatePanel{Title: t.title + ": p99 of routine events", Limit: routineLimit}
		for _, c := range r.shown(t.secure) {
			s := serverNamed(c.Server)
			q := report.RateLine{Name: s.title, Color: s.color, Dashed: !s.delayed}
			e := q
			for _, p := range slices.SortedFunc(slices.Values(c.Points), func(a, b Point) int { return cmp.Compare(a.Rate, b.Rate) }) {
				if last, _ := c.at(p.Rate); p == last && p.complete() && p.Questions.P99 > 0 {
					q.Points = append(q.Points, report.RatePoint{Rate: p.Rate, Latency: p.Questions.P99})
					e.Points = append(e.Points, report.RatePoint{Rate: p.Rate, Latency: p.Routine.P99})
				}
			}
			if len(q.Points) > 0 {
				questions.Lines, routine.Lines = append(questions.Lines, q), append(routine.Lines, e)
			}
		}
		if len(questions.Lines) > 0 {
			plot.Panels = append(plot.Panels, questions, routine)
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
	s := r.Shape
	p.linef("# A fleet\n\n%s. Client processes: %d, on the same cores. The run took %v.\n", r.Machine, r.Clients, r.Took)
	p.linef("%d agents in %d teams publish single events. Of %d consumers, %d follow a session, %d a team, %d all questions and %d everything.",
		s.Agents, s.Teams, s.consumers(), s.OfSession, s.OfTeam, s.OfQuestions, s.OfEverything)
	p.linef("Each step takes %v. A rate is sustained if nothing is lost, the p99 of routine events is under %v and that of questions under %v.",
		r.Step, routineLimit, questionLimit)
	p.linef("CPU is in cores. Memory is resident, and the relay's includes the events of earlier steps, which it keeps for replay.")
	for _, t := range transports {
		if curves := r.shown(t.secure); len(curves) > 0 {
			p.linef("\n## %s\n", t.title)
			r.writeRates(&p, curves)
			r.writeRatios(&p, curves)
		}
	}
	if len(r.Flood.Rows) > 0 {
		p.linef("\n## One fleet floods\n")
		r.Flood.write(&p)
	}
	for _, c := range r.Curves {
		if c.Note != "" {
			p.linef("\nLeft out of round %d, %s: %s.", c.Round, partName(c.Server, c.TLS), c.Note)
		}
	}
	_, err := p.WriteTo(out)
	return err
}

// writeRates writes each server's highest rate, or every step without a search.
func (r *Results) writeRates(p *page, curves []*Curve) {
	const columns = " Questions, p99 | Routine, p99 | Server CPU | Client CPU | Sent | Memory |"
	figures := func(at Point) string {
		return fmt.Sprintf("%s | %s | %.2f | %.2f | %.0f MB/s | %.0f MB", millis(at.Questions.P99), millis(at.Routine.P99),
			at.ServerCores, at.ClientCores, at.BytesPerSecond/1e6, float64(at.MemoryBytes)/1e6)
	}
	if !r.searched {
		p.linef("| Server | Events/s |%s Sustained |\n|---|--:|--:|--:|--:|--:|--:|--:|---|", columns)
		for _, c := range curves {
			for _, at := range c.Points {
				p.linef("| %s | %.0f | %s | %s |", serverNamed(c.Server).title, at.Rate, figures(at), verdict(at))
			}
		}
		return
	}
	p.linef("| Server | Highest events/s |%s Fails at | CPU at %d/s |\n|---|--:|--:|--:|--:|--:|--:|--:|--:|--:|", columns, commonRate)
	for _, c := range curves {
		highest, row := "none", "| | | | |"
		if at, ok := c.at(c.Highest); ok {
			highest, row = fmt.Sprintf("%.0f", c.Highest), figures(at)
		}
		if rounds := r.rounds(c.Server, c.TLS); len(rounds) > 1 {
			highest += fmt.Sprintf(" (%.0f to %.0f)", rounds[0].Highest, rounds[len(rounds)-1].Highest)
		}
		common := "overloaded"
		if at, ok := c.at(commonRate); ok && at.sustained() {
			common = fmt.Sprintf("%.2f", at.ServerCores)
		} else if ok && at.complete() {
			common = fmt.Sprintf("%.2f, too late", at.ServerCores)
		}
		failed := "not found"
		if c.Failed > 0 {
			failed = fmt.Sprintf("%.0f", c.Failed)
		}
		p.linef("| %s | %s | %s | %s | %s |", serverNamed(c.Server).title, highest, row, failed, common)
	}
	for _, c := range curves {
		if at, ok := c.at(c.Failed); ok && at.clientBound() {
			p.linef("\nThe client may be the limit for %s: at %.0f events/s, questions took %s and the client lagged by up to %s. Compare CPU.",
				serverNamed(c.Server).title, at.Rate, millis(at.Questions.P99), millis(at.ClientLag))
		}
	}
}

func verdict(p Point) string {
	switch {
	case p.sustained():
		return "yes"
	case p.complete():
		return "no"
	}
	return "no: " + p.faults()
}

// writeRatios compares the relay with the best peer as it comes, and the two
// servers that have a delay with each other.
func (r *Results) writeRatios(p *page, curves []*Curve) {
	secure := curves[0].TLS
	best, delayed := r.bestPeer(secure), r.curve("sluice-delay", secure)
	head := fmt.Sprintf("\n| Ratio | Highest rate | CPU at %d/s | CPU at the peer's highest rate |\n|---|--:|--:|--:|\n", commonRate)
	for _, pair := range [][2]*Curve{{delayed, best}, {delayed, r.curve("bun-delay", secure)}, {r.curve("sluice", secure), best}} {
		own, peer := pair[0], pair[1]
		if own == nil || peer == nil || peer.Highest == 0 || !r.searched {
			continue
		}
		cpu := func(rate float64) string {
			a, ran := own.at(rate)
			if b, both := peer.at(rate); ran && both && a.complete() && b.complete() {
				return fmt.Sprintf("%.2fx", a.ServerCores/b.ServerCores)
			}
			return "not measured"
		}
		p.linef("%s| %s / %s | %.2fx | %s | %s |", head, serverNamed(own.Server).title, serverNamed(peer.Server).title,
			own.Highest/peer.Highest, cpu(commonRate), cpu(peer.Highest))
		head = ""
	}
}
