package summary

import (
	"math"
	"slices"
	"strconv"
	"strings"
	"unsafe"

	"github.com/cespare/xxhash/v2"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/codec/rawjson"
	"github.com/sluice-relay/sluice/internal/aep/usage"
)

const (
	// maxAmount keeps sums from overflowing, and tokens exact in JavaScript.
	maxAmount        = 1<<53 - 1
	maxCurrencyBytes = 16
	maxCountedRuns   = 16
)

// amounts are input tokens, output tokens and cost, each from 0 to maxAmount.
type amounts [3]int64

// spent is what a session has used (R1106).
type spent struct {
	amounts
	currency string // of the first cost
}

// ledger adds up a session's usage (tokens and cost). The event that ends a run reports its total,
// which includes what the run's other events have reported. So each run counts with the larger of
// that total and the sum of its other events.
type ledger struct {
	spent
	runs   []runUsage // the latest few, until the session ends
	models []runModel // of the latest few runs that have named one, until the session ends
	// unpaired is the usage that an OpenTelemetry session has added to the totals under its own
	// project, person and agent, while no adapter session was reporting the same work.
	unpaired []usage.Entry
}

// growth is the usage (tokens and cost) that one event has added to a session. A session sums its
// cost in one currency only. growth also includes a cost in another currency, because the fleet's
// usage totals count all currencies.
type growth struct {
	amounts
	priced   int64  // the tokens that the cost covers
	currency string // in upper case; "" without a cost

	reported amounts // what the event says
	before   amounts // the ledger's, without the event
}

type runUsage struct {
	key          uint64
	parts, total amounts
}

// usageOf returns what an event adds to its session's usage. It needs no lock.
func usageOf(ev *aep.Event) aep.Usage {
	switch ev.Type() {
	case "run.started", "run.finished", "run.failed", "run.cancelled", "tool.completed", aep.TypeUsage:
		return ev.Usage()
	}
	return aep.Usage{}
}

// endsRun reports whether an event's usage is the total of its run.
func endsRun(ev *aep.Event) bool {
	typ := ev.Type()
	return typ == "run.finished" || typ == "run.failed" || typ == "run.cancelled"
}

// count adds an event's usage u, from usageOf, to the session's ledger, and returns the
// increase. Call it after add, and not for a resend.
func (st *sessionState) count(ev *aep.Event, u aep.Usage) (grown growth) {
	if u != (aep.Usage{}) {
		if st.ledger == nil {
			st.ledger = new(ledger)
		}
		grown = st.ledger.add(ev, u)
	}
	if st.ledger != nil && st.hasEnded() {
		st.ledger.runs, st.ledger.models = nil, nil
	}
	return grown
}

func (l *ledger) add(ev *aep.Event, u aep.Usage) (grown growth) {
	if len(u.Currency) <= maxCurrencyBytes {
		grown.currency = strings.ToUpper(u.Currency)
	}
	if l.currency == "" && u.Cost > 0 && grown.currency != "" {
		l.currency = strings.Clone(u.Currency)
	}
	reported := amounts{min(u.InputTokens, maxAmount), min(u.OutputTokens, maxAmount)}
	cost := amounts{2: int64(min(math.Round(u.Cost*usage.CostUnits), maxAmount))}
	grown.reported, grown.before = reported.plus(cost), l.amounts
	isForeign := !strings.EqualFold(u.Currency, l.currency)
	if !isForeign {
		reported = reported.plus(cost)
	}
	isTotal := endsRun(ev)
	run := l.runOf(ev, 0)
	earlier, partTokens := *run, run.parts[0]+run.parts[1]
	grown.amounts = run.add(reported, isTotal)
	l.amounts = l.plus(grown.amounts)
	if grown.currency == "" {
		return grown
	}
	if isForeign && u.Cost > 0 { // a row has one currency, and the totals have all
		run = l.runOf(ev, xxhash.Sum64String(grown.currency))
		earlier = *run
		grown.amounts = grown.plus(run.add(cost, isTotal))
	}
	grown.priced = grown.amounts[0] + grown.amounts[1]
	if isTotal && u.Cost > 0 && earlier.parts[2] == 0 && earlier.total == (amounts{}) { // its cost covers the other events
		grown.priced += partTokens
	}
	return grown
}

// add returns by how much the run's usage has grown.
func (run *runUsage) add(reported amounts, isTotal bool) (grown amounts) {
	before := *run
	if isTotal {
		run.total = run.total.plus(reported)
	} else {
		run.parts = run.parts.plus(reported)
	}
	for i := range grown {
		grown[i] = max(run.parts[i], run.total[i]) - max(before.parts[i], before.total[i])
	}
	return grown
}

func (a amounts) plus(b amounts) amounts {
	for i := range a {
		a[i] = min(a[i]+b[i], maxAmount)
	}
	return a
}

// in returns the tokens, and the cost if it is in a currency. l may be nil.
func (l *ledger) in(currency string) amounts {
	switch {
	case l == nil:
		return amounts{}
	case strings.EqualFold(l.currency, currency):
		return l.amounts
	}
	return amounts{l.amounts[0], l.amounts[1]}
}

// runOf returns the usage counters of an event's run, or throwaway counters if it names no run.
// salt keeps a run's costs in different currencies apart: it is 0 for the session's currency, and
// otherwise a hash of the currency's name.
func (l *ledger) runOf(ev *aep.Event, salt uint64) *runUsage {
	if key, ok := runKey(ev); ok {
		return l.run(key ^ salt)
	}
	return &runUsage{}
}

// run returns a run's entry and makes it the latest.
func (l *ledger) run(key uint64) *runUsage {
	run := runUsage{key: key}
	if i := slices.IndexFunc(l.runs, func(r runUsage) bool { return r.key == key }); i >= 0 {
		run = l.runs[i]
		l.runs = slices.Delete(l.runs, i, i+1)
	} else if len(l.runs) == maxCountedRuns {
		l.runs = slices.Delete(l.runs, 0, 1)
	}
	l.runs = append(l.runs, run)
	return &l.runs[len(l.runs)-1]
}

func (l *ledger) bytes() int {
	if l == nil {
		return 0
	}
	size := int(unsafe.Sizeof(*l)) + len(l.currency) + cap(l.runs)*int(unsafe.Sizeof(runUsage{}))
	size += cap(l.models) * int(unsafe.Sizeof(runModel{}))
	for _, r := range l.models {
		size += len(r.model)
	}
	size += cap(l.unpaired) * int(unsafe.Sizeof(usage.Entry{}))
	for _, e := range l.unpaired {
		for _, name := range e.Names {
			size += len(name)
		}
	}
	return size
}

// appendMember appends the member after a comma, unless nothing is used.
func (u *spent) appendMember(b []byte) []byte {
	if u.amounts == (amounts{}) {
		return b
	}
	b = append(b, `,"usage":`...)
	start := len(b)
	for i, name := range [...]string{`,"input_tokens":`, `,"output_tokens":`} {
		if u.amounts[i] > 0 {
			b = strconv.AppendInt(append(b, name...), u.amounts[i], 10)
		}
	}
	if cost := u.amounts[2]; cost > 0 {
		b = strconv.AppendFloat(append(b, `,"cost":`...), float64(cost)/usage.CostUnits, 'f', -1, 64)
		b = rawjson.AppendQuoted(append(b, `,"currency":`...), u.currency)
	}
	b[start] = '{' // in place of the first comma
	return append(b, '}')
}

// HasUsage reports whether an event may add to the totals of usage.
func HasUsage(ev *aep.Event) bool { return usageOf(ev) != aep.Usage{} }
