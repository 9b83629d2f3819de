package fleetload

import (
	"cmp"
	"slices"
	"time"

	"github.com/sluice-relay/sluice/bench/results"
)

// Results are the steps of a run of "fleet". Its samples follow from them.
type Results struct {
	Machine results.Machine
	Shape   Shape
	Streams Shape
	Clients int
	Step    time.Duration
	Curves  []*Curve
	Large   Large
}

// finish is the runner.Benchmark.Finish of "fleet". The runner has recorded nothing but why a
// server is missing or has failed.
func (r *Results) finish(run *results.Run, own *results.Benchmark) {
	var others []results.Sample
	for _, s := range own.Samples {
		form := slices.IndexFunc(forms, func(f Form) bool { return f.title() == s.Load })
		switch {
		case form >= 0:
			r.Curves = withNote(r.Curves, forms[form], s)
		case s.Load == largeTitle:
			r.Large.Curves = withNote(r.Large.Curves, Deployed, s)
		default:
			others = append(others, s)
		}
	}
	r.Machine = run.Machine
	*own = *r.benchmark()
	own.Samples = append(own.Samples, others...)
}

// withNote puts a sample's note into its curve, which it adds if the server has never started.
func withNote(curves []*Curve, f Form, s results.Sample) []*Curve {
	i := slices.IndexFunc(curves, func(c *Curve) bool { return c.Form == f && c.Server == s.Server && c.Round == s.Round })
	if i < 0 {
		return append(curves, &Curve{Server: s.Server, Form: f, Round: s.Round, Note: s.Note})
	}
	curves[i].Note = s.Note
	return curves
}

// curve returns a server's round with the median highest rate, nil if none has a step.
func (r *Results) curve(contestant string, f Form) *Curve {
	rounds := slices.DeleteFunc(slices.Clone(r.Curves), func(c *Curve) bool {
		return c.Server != contestant || c.Form != f || len(c.Fixed)+len(c.Points) == 0
	})
	if len(rounds) == 0 {
		return nil
	}
	slices.SortStableFunc(rounds, func(a, b *Curve) int { return cmp.Compare(a.Highest, b.Highest) })
	return rounds[len(rounds)/2]
}
