package summary

import (
	"math"
	"slices"
	"strconv"
	"strings"
	"unsafe"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/codec/jsontext"
)

const (
	// costUnits is the number of units in one of a currency. Sums of whole units do
	// not depend on the order of the events.
	costUnits = 1e9
	// maxAmount keeps sums from overflowing, and tokens exact in JavaScript.
	maxAmount        = 1<<53 - 1
	maxCurrencyBytes = 16
	maxCountedRuns   = 16
)

// amounts are input tokens, output tokens and cost, each from 0 to maxAmount.
type amounts [3]int64

// usage is what a session has used (R1106).
type usage struct {
	amounts
	currency string // of the first cost
}

// ledger adds up a session's usage. A run.finished reports its run's total, which
// includes what the run's other events have reported, so a run counts with the
// larger of the two.
type ledger struct {
	usage
	runs []runUsage // the latest few, until the session ends
}

type runUsage struct {
	key          uint64
	parts, total amounts
}

// usageOf returns what an event adds to its session's usage. It needs no lock.
func usageOf(ev *aep.Event) aep.Usage {
	switch ev.Type() {
	case "run.started", "run.finished", "tool.completed", aep.TypeUsage:
		return ev.Usage()
	}
	return aep.Usage{}
}

// count follows add, once for each position. u is the event's usageOf.
func (st *story) count(ev *aep.Event, u aep.Usage) {
	if u != (aep.Usage{}) {
		if st.ledger == nil {
			st.ledger = new(ledger)
		}
		st.ledger.add(ev, u)
	}
	if st.ledger != nil && st.hasEnded() {
		st.ledger.runs = nil
	}
}

func (l *ledger) add(ev *aep.Event, u aep.Usage) {
	if l.currency == "" && u.Cost > 0 && len(u.Currency) <= maxCurrencyBytes {
		l.currency = strings.Clone(u.Currency)
	}
	reported := amounts{min(u.InputTokens, maxAmount), min(u.OutputTokens, maxAmount)}
	if strings.EqualFold(u.Currency, l.currency) {
		reported[2] = int64(min(math.Round(u.Cost*costUnits), maxAmount))
	}
	run := &runUsage{}
	if key, ok := runKey(ev); ok {
		run = l.run(key)
	}
	sum := &run.parts
	if ev.Type() == "run.finished" {
		sum = &run.total
	}
	for i, n := range reported {
		before := max(run.parts[i], run.total[i])
		sum[i] = min(sum[i]+n, maxAmount)
		l.amounts[i] = min(l.amounts[i]+max(run.parts[i], run.total[i])-before, maxAmount)
	}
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
	return int(unsafe.Sizeof(*l)) + len(l.currency) + cap(l.runs)*int(unsafe.Sizeof(runUsage{}))
}

// appendMember appends the member after a comma, unless nothing is used.
func (u *usage) appendMember(b []byte) []byte {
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
		b = strconv.AppendFloat(append(b, `,"cost":`...), float64(cost)/costUnits, 'f', -1, 64)
		b = jsontext.AppendQuoted(append(b, `,"currency":`...), u.currency)
	}
	b[start] = '{' // in place of the first comma
	return append(b, '}')
}
