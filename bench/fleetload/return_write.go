package fleetload

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/sluice-relay/sluice/bench/harness"
	"github.com/sluice-relay/sluice/bench/report"
)

// returnMeasure is a column of a Return's report.
type returnMeasure struct{ title, format string }

var (
	currentAfter    = returnMeasure{"All current (s)", "%.1f"}
	serverCPU       = returnMeasure{"CPU (s)", "%.1f"}
	cpuRatio        = returnMeasure{"CPU / connecting and staying", "%.2f"}
	slowestQuestion = returnMeasure{"Slowest question (s)", "%.2f"}
	slowestNewcomer = returnMeasure{"Slowest new connection (s)", "%.2f"}
	medianAway      = returnMeasure{"Median time away (s)", "%.1f"}
	failedAttempts  = returnMeasure{"Failed attempts", "%.0f"}
	missingEvents   = returnMeasure{"Missing", "%.0f"}
	repeatedEvents  = returnMeasure{"Repeated", "%.0f"}
	clientCPU       = returnMeasure{"Client's CPU (s)", "%.1f"}

	returnMeasures = []returnMeasure{
		currentAfter, serverCPU, cpuRatio, slowestQuestion, slowestNewcomer, medianAway, failedAttempts, missingEvents, repeatedEvents, clientCPU,
	}
)

// returnFigures are those of one server, case and round.
type returnFigures map[returnMeasure]float64

// cell returns the median of the rounds, and their range if they differ.
func (m returnMeasure) cell(rounds []returnFigures) string {
	var values []float64
	for _, f := range rounds {
		if v, ok := f[m]; ok {
			values = append(values, v)
		}
	}
	if len(values) == 0 {
		return ""
	}
	low, high := fmt.Sprintf(m.format, slices.Min(values)), fmt.Sprintf(m.format, slices.Max(values))
	if low == high {
		return low
	}
	return fmt.Sprintf(m.format+" (%s to %s)", harness.Median(values), low, high)
}

// returnSheet collects the results of a Return.
type returnSheet struct {
	log    harness.Sheet
	rounds map[report.Key][]returnFigures
	notes  []string
}

func (s *returnSheet) add(contestant, c string, f returnFigures) {
	if s.rounds == nil {
		s.rounds = map[report.Key][]returnFigures{}
	}
	key := report.Key{Scenario: c, Target: contestant}
	s.rounds[key] = append(s.rounds[key], f)
	s.log.Logf("%s, %s: all current after %.1f s, %.1f s of CPU", contestant, c, f[currentAfter], f[serverCPU])
}

func (s *returnSheet) note(contestant, text string) {
	line := contestant + ": " + strings.Join(strings.Fields(text), " ")
	s.log.Logf("%s", line)
	if !slices.Contains(s.notes, line) {
		s.notes = append(s.notes, line)
	}
}

func (s *returnSheet) write(out io.Writer, o *Return) error {
	follow := "Each follows a session"
	if o.Teams {
		follow = "Three in five follow a session, and the others a team"
	}
	text := fmt.Appendf(nil, "# Readers that come back at once\n\n%s.\n\n%d readers with TLS and signed tokens, %.0f events a second. %s.\n"+
		"They stay away for %v unless a node stops, and come back within %v, or %v as stragglers.\nValues are the median and range of the rounds (%d).\n",
		report.Describe(), o.Readers, o.Rate, follow, o.Away, o.Spread, o.Straggle, o.Rounds)
	if len(o.Env) > 0 {
		text = fmt.Appendf(text, "The relay has `%s`.\n", strings.Join(o.Env, " "))
	}
	text = append(text, "\n| Case | Server |"...)
	for _, m := range returnMeasures {
		text = fmt.Appendf(text, " %s |", m.title)
	}
	text = fmt.Appendf(text, "\n|---|---|%s\n", strings.Repeat("--:|", len(returnMeasures)))
	for _, c := range append([]string{"connect"}, returnCases...) {
		for _, contestant := range o.Servers {
			rounds := s.rounds[report.Key{Scenario: c, Target: contestant}]
			if len(rounds) == 0 {
				continue
			}
			text = fmt.Appendf(text, "| %s | %s |", c, contestant)
			for _, m := range returnMeasures {
				text = fmt.Appendf(text, " %s |", m.cell(rounds))
			}
			text = append(text, '\n')
		}
	}
	if len(s.notes) > 0 {
		text = fmt.Appendf(text, "\n- %s\n", strings.Join(s.notes, "\n- "))
	}
	_, err := out.Write(text)
	return err
}
