package report

import (
	"errors"
	"fmt"
	"math"
	"strings"
)

// Goal is a numeric performance target. Immutable.
type Goal struct {
	Name    string // the scenario in words
	Measure string // what is measured, in words
	Reach   string // what it must reach, in words
	Limit   float64
	Less    bool // Limit is a maximum, not a minimum
	// Value reads the report.
	Value func(*Report) Reading
	// Keys are the relay's measurements that must be free of faults (REPORT-4).
	Keys []Key
}

// Reading is what a report says about a goal.
type Reading struct {
	// Value is the worst of what was measured; NaN if nothing was.
	Value float64
	// Text shows all values, Spread the same with their ranges.
	Text, Spread string
	// Missing has an ErrNotMeasured for each value that the goal asks for and
	// the report does not hold.
	Missing []error
}

// Outcome says whether a goal was reached.
type Outcome int

const (
	NotMeasured Outcome = iota
	Reached
	Missed
)

// Verdict is the evaluation of a goal against a report.
type Verdict struct {
	Goal    Goal
	Reading Reading
	Outcome Outcome
	// By is the size of a miss as a fraction of the limit, or 0 if the goal was
	// missed because of faults.
	By float64
	// Text says the outcome with the reason.
	Text string
}

// Judge evaluates all goals, in the order of [Goals].
func Judge(r *Report) []Verdict {
	goals := Goals()
	verdicts := make([]Verdict, len(goals))
	for i, g := range goals {
		verdicts[i] = g.Judge(r)
	}
	return verdicts
}

// Judge evaluates the goal (REPORT-3 to REPORT-5). Incomplete measurements can
// miss a goal but never reach it.
func (g Goal) Judge(r *Report) Verdict {
	v := Verdict{Goal: g, Reading: g.Value(r)}
	by := g.by(v.Reading.Value)
	switch wrong := faults(r, g.Keys); {
	case wrong != "":
		v.Outcome, v.Text = Missed, "missed: "+wrong
	case by > 0:
		v.Outcome, v.By, v.Text = Missed, by, "missed by "+textMiss(by)
		if len(v.Reading.Missing) > 0 {
			v.Text += "; " + textMissing(v.Reading.Missing)
		}
	case len(v.Reading.Missing) > 0:
		v.Text = textMissing(v.Reading.Missing)
	case math.IsNaN(v.Reading.Value):
		v.Text = ErrNotMeasured.Error()
	default:
		v.Outcome, v.Text = Reached, "reached"
	}
	return v
}

// by returns how far the value exceeds the limit, as a fraction of the limit.
// The result is not positive if the value is within the limit or NaN.
func (g Goal) by(value float64) float64 {
	if g.Less {
		return value/g.Limit - 1
	}
	return 1 - value/g.Limit
}

// faults says what went wrong in the results of the keys, "" if nothing.
func faults(r *Report, keys []Key) string {
	for _, key := range keys {
		var sum Result
		for i := range r.Results {
			if x := &r.Results[i]; x.Scenario == key.Scenario && x.Target == key.Target {
				sum.addFaults(x)
			}
		}
		if sum.Wrong() > 0 {
			return sum.faultText() + " in " + key.Scenario
		}
	}
	return ""
}

// addFaults adds what went wrong in another result.
func (r *Result) addFaults(o *Result) {
	r.Lost += o.Lost
	r.Repeated += o.Repeated
	r.Disordered += o.Disordered
	r.Foreign += o.Foreign
	r.Corrupt += o.Corrupt
	r.FailedCalls += o.FailedCalls
	r.ConnsLost += o.ConnsLost
}

// faultText names what went wrong.
func (r *Result) faultText() string {
	var parts []string
	for _, f := range faultColumns {
		if n := *f.of(r); n > 0 && f.wrong {
			parts = append(parts, thousands(n)+" "+f.name)
		}
	}
	return strings.Join(parts, ", ")
}

// faultColumn is one kind of fault. wrong means that Wrong counts it.
type faultColumn struct {
	name  string
	wrong bool
	of    func(*Result) *int64
}

// faultColumns has all kinds. Shared, immutable.
var faultColumns = []faultColumn{
	{"lost", true, func(r *Result) *int64 { return &r.Lost }},
	{"repeated", true, func(r *Result) *int64 { return &r.Repeated }},
	{"disordered", true, func(r *Result) *int64 { return &r.Disordered }},
	{"foreign", true, func(r *Result) *int64 { return &r.Foreign }},
	{"corrupt", true, func(r *Result) *int64 { return &r.Corrupt }},
	{"failed calls", true, func(r *Result) *int64 { return &r.FailedCalls }},
	{"connections lost", false, func(r *Result) *int64 { return &r.ConnsLost }},
}

// textMiss formats a fraction as a percentage, rounded up to a tenth so that a
// miss never shows as zero.
func textMiss(by float64) string {
	// Ignore floating-point error below one millionth.
	tenths := max(math.Ceil(1000*by-1e-6), 1)
	return fmt.Sprintf("%.1f %%", tenths/10)
}

// textMissing formats the first reason and the number of the others.
func textMissing(missing []error) string {
	text := missing[0].Error()
	if !errors.Is(missing[0], ErrNotMeasured) {
		text = ErrNotMeasured.Error() + ": " + text
	}
	if more := len(missing) - 1; more > 0 {
		text += fmt.Sprintf(" (and %d more)", more)
	}
	return text
}
