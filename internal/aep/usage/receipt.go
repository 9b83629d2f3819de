package usage

import (
	"slices"

	"github.com/sluice-relay/sluice/engine/stream"
	"github.com/sluice-relay/sluice/internal/lib/fields"
)

// maxOpenRuns bounds the runs of one receipt.
const maxOpenRuns = 8

// receipt records what the totals have counted of one session, so that nothing is counted twice
// if the session's summary is lost (R2316).
//
// Normally the summary filters out duplicates, but totals last longer than summaries do. After a
// deletion, a lost checkpoint or a replaced history, the session gets a new, empty summary. That
// summary would count again the events that the agent's adapter resends. It would also count a
// run's final total in full, although the totals already have the run's partial reports.
//
// A receipt detects the loss when the summary's usage is lower than it was at the previous
// event. Until then it filters nothing, so a missing or outdated receipt does no harm.
type receipt struct {
	session uint64
	written TimedPlace
	version int64 // the [Amounts.Version] of the summary's usage, after the latest event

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

// openRun is a run whose events have reported partial usage, but whose run.finished, with the
// run's total, has not come yet.
type openRun struct {
	key       uint64
	parts     Amounts
	currency  string // of the cost in parts
	forgotten bool   // some of the parts were counted by a summary that was lost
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
	if s.Position.Epoch > r.counted.next.Epoch { // a new epoch may reuse the names of earlier runs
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

// endRun returns how much to add to the totals for the event that reports a run's final usage.
// Normally the session's summary has subtracted the run's earlier partial reports. If some of those
// were counted by a summary that has since been lost, the new summary cannot subtract them, so
// endRun does.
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
