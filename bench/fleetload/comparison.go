package fleetload

import (
	"fmt"
	"slices"

	"github.com/sluice-relay/sluice/bench/report"
)

// compared are the servers that the report leads with. Bun comes last: nobody would
// deploy it, but it shows what a server reaches that does nothing else.
var compared = []struct{ name, title string }{
	{sluiceDelay, "Sluice"},
	{sluiceSSE, "Sluice, SSE"},
	{sluiceGzip, "Sluice, SSE, gzip"},
	{sluiceNoDelay, "Sluice, no delay"},
	{natsName, "NATS JetStream"},
	{centrifugoName, "Centrifugo"},
	{bunDelay, "Bun, as a bound"},
}

// Standing is a deployed server's highest sustained rate under one load. Each list
// has a figure for each round whose search ended.
type Standing struct {
	Form    Form   `json:"form"`
	Server  string `json:"server"`
	Title   string `json:"title"`
	History string `json:"history"`

	Events     []float64 `json:"events_per_second"`
	Deliveries []float64 `json:"deliveries_per_second"`

	// Ratios are the relay's rate divided by this server's, in the rounds that have both.
	Ratios []float64 `json:"sluice_ratios,omitempty"`
	// UndelayedRatios are the same for the relay without a delay.
	UndelayedRatios []float64 `json:"sluice_without_delay_ratios,omitempty"`
}

// standings returns those of the servers that have a search, by form.
func (r *Results) standings() (all []Standing) {
	for _, f := range []Form{Deployed, Streams} {
		for _, s := range compared {
			standing := Standing{Form: f, Server: s.name, Title: s.title}
			for _, c := range r.rounds(s.name, f) {
				if len(c.Points) == 0 || c.Unfinished {
					continue
				}
				highest, _ := lastAt(c.Points, c.Highest)
				standing.Events = append(standing.Events, c.Highest)
				standing.Deliveries = append(standing.Deliveries, float64(highest.Deliveries)/r.Step.Seconds())
			}
			if len(standing.Events) == 0 {
				continue
			}
			standing.History = f.contestant(s.name).history
			standing.Ratios = r.rateRatios(f, sluiceDelay, s.name)
			standing.UndelayedRatios = r.rateRatios(f, sluiceNoDelay, s.name)
			all = append(all, standing)
		}
	}
	return all
}

// rateRatios returns a relay's highest rate divided by another server's, in each round that has both.
func (r *Results) rateRatios(f Form, relay, other string) spread {
	if relay == other {
		return nil
	}
	_, _, ratios := goal{form: f, of: highestRate, match: match{relay: relay, rivals: []string{other}}}.compare(r)
	return ratios
}

// ratioCell is empty without ratios.
func ratioCell(ratios spread) string {
	if len(ratios) == 0 {
		return ""
	}
	return ratios.text("%.2fx")
}

// loadTitle names the load of a deployed form, and says how large it is.
func (r *Results) loadTitle(f Form) (name, size string) {
	if f == Streams {
		return "Streams", fmt.Sprintf("%d agents with %d viewers each", r.Streams.Agents, streamViewers)
	}
	return "Teams", fmt.Sprintf("%s agents and %s consumers", report.Rounded(float64(r.Shape.Agents)), report.Rounded(float64(r.Shape.consumers())))
}

func (r *Results) hasStanding(contestant string) bool {
	return slices.ContainsFunc(r.Comparison, func(s Standing) bool { return s.Server == contestant })
}

// writeComparison writes the highest rates, if the run has searched for any.
func (r *Results) writeComparison(p *page) {
	if len(r.Comparison) == 0 {
		return
	}
	p.linef("\n## Against NATS and Centrifugo\n")
	p.linef("The highest rate that each server sustains with TLS and its history. A delivery is one event sent to one consumer.")
	p.linef("Sluice and Bun hold routine events back to save writes, which NATS and the free Centrifugo cannot.")
	if r.hasStanding(sluiceSSE) {
		p.linef(`In "Sluice, SSE", consumers follow as the public clients do: over SSE, with a cursor and a signed token each, and without compression.`)
	}
	if r.hasStanding(sluiceGzip) {
		p.linef(`In "Sluice, SSE, gzip", three of four ask for compression, as they do on WebSockets.`)
	}
	if r.hasStanding(sluiceNoDelay) {
		p.linef(`"Sluice, no delay" holds nothing back. A ratio is the rate of Sluice, with or without its delay, divided by the row's in the same round.`)
	}
	p.linef("Bun runs a script that checks and stores nothing, as the bound for a server that does nothing else.")
	p.linef("bench/rivals/peers/README.md says what is unfair to each side.\n")
	p.linef("| Load | Server | History | Events/s | Deliveries/s | Sluice's ratio | Without a delay | Rounds |\n|---|---|---|--:|--:|--:|--:|--:|")
	for _, s := range r.Comparison {
		load, _ := r.loadTitle(s.Form)
		p.linef("| %s | %s | %s | %s | %s | %s | %s | %d |", load, s.Title, s.History,
			spread(s.Events).text("%.0f"), spread(s.Deliveries).text("%.0f"), ratioCell(s.Ratios), ratioCell(s.UndelayedRatios), len(s.Events))
	}
}

// comparisonPlot has a panel for each load, and in it a bar for each server.
func (r *Results) comparisonPlot() report.RangePlot {
	plot := report.RangePlot{
		Title: "Highest sustained rate, with TLS",
		Note:  fmt.Sprintf("Bars are medians, and lines span the rounds. Each server shares %d cores with the client.", r.Machine.Cores),
	}
	for i, s := range r.Comparison {
		if i == 0 || r.Comparison[i-1].Form != s.Form {
			load, size := r.loadTitle(s.Form)
			plot.Panels = append(plot.Panels, report.RangePanel{Title: load + ": " + size})
		}
		events := spread(s.Events).median()
		panel := &plot.Panels[len(plot.Panels)-1]
		panel.Bars = append(panel.Bars, report.RangeBar{
			Name: s.Title, Note: "history: " + s.History, Color: s.Form.contestant(s.Server).color, Hollow: s.Server == bunDelay,
			Value: events, Low: slices.Min(s.Events), High: slices.Max(s.Events),
			Label: report.Rounded(events) + " events/s", Detail: report.Rounded(spread(s.Deliveries).median()) + " deliveries/s",
		})
	}
	return plot
}
