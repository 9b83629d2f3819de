package usage

import (
	"slices"

	"github.com/sluice-relay/sluice/engine/stream"
	"github.com/sluice-relay/sluice/internal/lib/fields"
)

// maxOpenRuns bounds the runs of one receipt.
const maxOpenRuns = 8

// receipt says what the totals have counted of one session (R2316).
//
// A summary decides what an event adds, but totals last longer than summaries do. After a
// deletion, a lost checkpoint or a new stream, the next summary knows nothing. It would count
// the adapter's resends, and a run's whole total although the totals have its parts.
//
// A receipt notices that, because the summary's weight has gone back. Until then it changes
// nothing, so a missing or outdated receipt does no harm.
type receipt struct {
	session uint64
	written TimedPlace
	version int64 // of the summary, after the latest event

	counted extentOfEvents
	// forgotten is what was counted before the summary was lost; zero if it never was.
	forgotten extentOfEvents
	runs      []openRun
}

// extentOfEvents says how far the events of a session go.
type extentOfEvents struct {
	next   stream.Sequence // above each of their positions
	millis int64           // none has a later time of its own
}

// openRun is a run that has reported parts, but not its total.
type openRun struct {
	key       uint64
	parts     Amounts
	currency  string // of the cost in parts
	forgotten bool   // the summary lacks some of the parts
}

// correct returns the part of an event's spending that the totals do not have yet.
func (r *receipt) correct(s *Spending) Amounts {
	if s.Before < r.version {
		r.forgotten = r.counted
		for i := range r.runs {
			r.runs[i].forgotten = true
		}
	}
	r.version = s.After

	if !s.Renumbered && s.Position.Less(r.forgotten.next) {
		if s.Millis <= r.forgotten.millis {
			return Amounts{} // a resend
		}
		// A new event at an old position: another session has the name now.
		*r = receipt{session: r.session, written: r.written, version: r.version}
	}
	if s.Position.Epoch > r.counted.next.Epoch { // its runs may have the old names
		r.runs = nil
	}
	if !s.Position.Less(r.counted.next) {
		r.counted.next = s.Position.Next()
	}
	r.counted.millis = max(r.counted.millis, s.Millis)

	switch {
	case s.Run == 0:
		return s.Amounts
	case s.EndsRun:
		return r.endRun(s)
	}
	r.addPart(s)
	return s.Amounts
}

func (r *receipt) indexOfRun(key uint64) int {
	return slices.IndexFunc(r.runs, func(run openRun) bool { return run.key == key })
}

func (r *receipt) addPart(s *Spending) {
	i := r.indexOfRun(s.Run)
	if i < 0 {
		if len(r.runs) == maxOpenRuns {
			r.runs = slices.Delete(r.runs, 0, 1)
		}
		i = len(r.runs)
		r.runs = append(r.runs, openRun{key: s.Run})
	}
	run, part := &r.runs[i], s.Reported
	if run.parts.Cost == 0 && part.Cost > 0 {
		run.currency = KeptName(s.Names[Currency])
	}
	if run.currency != s.Names[Currency] {
		part.Cost = 0
	}
	run.parts = run.parts.Plus(part)
}

// endRun limits a run's total to what it has beyond the parts.
func (r *receipt) endRun(s *Spending) Amounts {
	i := r.indexOfRun(s.Run)
	if i < 0 {
		return s.Amounts
	}
	run := r.runs[i]
	r.runs = slices.Delete(r.runs, i, i+1)
	if !run.forgotten {
		return s.Amounts
	}
	partsHadCost := run.parts.Cost > 0
	if run.currency != s.Names[Currency] {
		run.parts.Cost = 0
	}
	rest := s.Reported.Plus(run.parts.Negated()).positive()
	rest.Priced = s.Priced // the total's cost covers the tokens of the parts too
	if partsHadCost {
		rest.Priced = rest.Input + rest.Output
	}
	return s.atMost(rest)
}

// describe is the stored format.
func (r *receipt) describe(c *fields.Codec) {
	c.Hash(&r.session)
	r.written.describe(c)
	fields.Number(c, &r.version)
	for _, x := range []*extentOfEvents{&r.counted, &r.forgotten} {
		fields.Number(c, &x.next.Epoch)
		fields.Number(c, &x.next.Seq)
		fields.Number(c, &x.millis)
	}
	fields.List(c, &r.runs, func(c *fields.Codec, run *openRun) {
		c.Hash(&run.key)
		run.parts.Describe(c)
		fields.Text(c, &run.currency)
		c.Bool(&run.forgotten)
	})
	c.Require(len(r.runs) <= maxOpenRuns)
}
