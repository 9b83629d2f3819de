package summary

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/usage"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

// totalsRig adds up what a table says, and passes the summaries through their stored form
// after each event.
type totalsRig struct {
	t      *testing.T
	table  *Table
	totals map[usage.Names]usage.Amounts
}

func newTotalsRig(t *testing.T) *totalsRig {
	return &totalsRig{t, NewSet().NewTable("", nil), map[usage.Names]usage.Amounts{}}
}

func (r *totalsRig) add(events ...relaytest.Event) {
	for _, e := range events {
		if change := r.table.Add(Write{Event: scanned(r.t, e.JSON()), Stamp: history.StampedHolder}).Usage; change != nil {
			for _, move := range change.Moves {
				r.totals[move.Names] = r.totals[move.Names].Plus(move.Negated())
				r.totals[move.To] = r.totals[move.To].Plus(move.Amounts)
			}
			r.totals[change.Spent.Names] = r.totals[change.Spent.Names].Plus(change.Spent.Amounts)
		}
		next := NewSet().NewTable("", nil)
		for _, name := range r.table.Unsaved(true) {
			it := r.table.Item(name)
			it.Name = name
			if err := next.Load(it); err != nil {
				r.t.Fatal(err)
			}
		}
		r.table = next
	}
}

func (r *totalsRig) want(want map[usage.Names]usage.Amounts) {
	r.t.Helper()
	maps.DeleteFunc(r.totals, func(_ usage.Names, a usage.Amounts) bool { return a == usage.Amounts{} })
	if !maps.Equal(r.totals, want) {
		r.t.Fatalf("\n got %v\nwant %v", r.totals, want)
	}
}

func used(session, typ string, seq uint64, tokens int, more string) relaytest.Event {
	return relaytest.Event{Session: session, Type: typ, Seq: seq, Run: "r", Data: fmt.Sprintf(`{"gen_ai.usage.input_tokens":%d%s}`, tokens, more)}
}

func costing(total int, currency string) string {
	return fmt.Sprintf(`,"cost":{"total":%d,"currency":%q}`, total, currency)
}

// Covers R2301.
func TestTotalsCountAsRowsDo(t *testing.T) {
	r := newTotalsRig(t)
	part := used("s", aep.TypeUsage, 1, 10, `,"gen_ai.request.model":"small"`)
	r.add(relaytest.Event{Session: "s", Type: "session.started", Data: `{"gen_ai.request.model":"large"}`}, part, part)
	r.add(used("s", "run.finished", 2, 30, costing(2, "usd")))
	for i, typ := range []string{aep.TypeUsage, "run.finished"} {
		e := used("s", typ, uint64(3+i), 5, costing(7, "EUR"))
		e.Run = "second"
		r.add(e)
	}
	r.want(map[usage.Names]usage.Amounts{
		{"", "", "probe", "small", ""}:    {Input: 10},
		{"", "", "probe", "small", "USD"}: {Input: 20, Priced: 30, Cost: 2e9},
		{"", "", "probe", "small", "EUR"}: {Input: 5, Priced: 5, Cost: 7e9},
	})
}

// Covers R2301.
func TestUsageWithoutAModelCountsForTheLastNamed(t *testing.T) {
	f := func(name, want string, events ...relaytest.Event) {
		t.Run(name, func(t *testing.T) {
			r := newTotalsRig(t)
			r.add(events...)
			clear(r.totals)
			r.add(used("s", aep.TypeUsage, 9, 7, ""))
			r.want(map[usage.Names]usage.Amounts{{"", "", "probe", want, ""}: {Input: 7}})
		})
	}
	naming := func(typ string, seq uint64, model string) relaytest.Event {
		return relaytest.Event{Session: "s", Type: typ, Seq: seq, Data: fmt.Sprintf(`{"gen_ai.request.model":%q}`, model)}
	}
	call := func(seq uint64, model string) relaytest.Event {
		return used("s", aep.TypeUsage, seq, 1, fmt.Sprintf(`,"gen_ai.request.model":%q`, model))
	}
	const started = "session.started"
	start := naming(started, 0, "first")
	f("none", "")
	f("the start", "first", start)
	f("usage", "b", start, call(1, "a"), call(2, "b"))
	f("a response", "a", start, used("s", aep.TypeUsage, 1, 1, `,"gen_ai.response.model":"a"`))
	f("a later start", "b", start, call(1, "a"), naming(started, 2, "b"))
	f("a later start without one", "a", start, call(1, "a"), naming(started, 2, ""))
	f("an event without usage", "first", start, naming("tool.completed", 1, "a"))
	f("a resend", "b", call(1, "a"), call(2, "b"), call(1, "a"))
	f("late events", "b", call(2, "b"), call(1, "a"), start)
	f("a late event that names the only one", "first", naming("run.started", 1, ""), start)

	run := func(name string, seq uint64, model string) relaytest.Event {
		e := naming("run.started", seq, model)
		e.Run = name
		return e
	}
	f("its run's start", "a", start, run("r", 1, "a"))
	f("its run's start, and other usage", "a", run("r", 1, "a"), call(2, "b"))
	f("overlapping runs", "a", run("r", 1, "a"), run("other", 2, "b"))
	f("another run's start", "first", start, run("r", 1, ""), run("other", 2, "b"))
	f("an earlier run with its name", "first", start, run("r", 1, "a"), run("r", 2, ""))
	f("a session that has ended", "first", start, run("r", 1, "a"), naming("session.ended", 2, ""))
	many := []relaytest.Event{start, run("r", 10, "a")}
	for i := range uint64(maxCountedRuns) {
		many = append(many, run(fmt.Sprint(i), 12+i, "b"))
	}
	f("a forgotten run", "first", many...)
	f("a long run that reports", "a", slices.Insert(slices.Clone(many), 3, used("s", aep.TypeUsage, 11, 1, ""))...)
}

// Covers R2301.
func TestLateUsageCountsForItsOwnModel(t *testing.T) {
	r := newTotalsRig(t)
	r.add(used("s", aep.TypeUsage, 2, 5, `,"gen_ai.request.model":"b"`), used("s", aep.TypeUsage, 1, 3, `,"gen_ai.request.model":"a"`))
	r.want(map[usage.Names]usage.Amounts{{"", "", "probe", "a", ""}: {Input: 3}, {"", "", "probe", "b", ""}: {Input: 5}})
}

// Covers R2302.
func TestAnOTelSessionCountsOnceUnderTheAdaptersNames(t *testing.T) {
	for seed := range uint64(200) {
		random := rand.New(rand.NewPCG(seed, 0))
		adapter := []relaytest.Event{{Session: "id", Type: "session.started"}}
		var otel []relaytest.Event
		for i := range uint64(6) {
			otel = append(otel, used("id.otel", aep.TypeUsage, i+1, 10, costing(1, "USD")))
			if i < seed%7 { // the adapter may miss some
				adapter = append(adapter, used([]string{"id", "id.2"}[i/3], aep.TypeUsage, i+1, 10, costing(1, "USD")))
			}
		}
		for i := range adapter {
			adapter[i].Agent, adapter[i].Extra = "claude-code", `"sluiceproject":"shop","sluiceperson":"alice"`
		}
		r := newTotalsRig(t)
		for halves := [][]relaytest.Event{adapter, otel}; len(halves[0])+len(halves[1]) > 0; {
			if i := random.IntN(2); len(halves[i]) > 0 {
				r.add(halves[i][0])
				halves[i] = halves[i][1:]
			}
		}
		r.want(map[usage.Names]usage.Amounts{{"shop", "alice", "claude-code", "", "USD"}: {Input: 60, Priced: 60, Cost: 6e9}})
	}
}

// Covers R1747 and R2302.
func TestAnOTelSessionOfAnotherOwnerCountsApart(t *testing.T) {
	own, other := used("id", aep.TypeUsage, 0, 10, ""), used("id.otel", aep.TypeUsage, 0, 7, "")
	own.Extra, other.Extra = `"sluiceowner":"alice"`, `"sluiceowner":"bob"`
	for _, events := range [][]relaytest.Event{{own, other}, {other, own}} {
		r := newTotalsRig(t)
		r.add(events...)
		r.want(map[usage.Names]usage.Amounts{{"", "alice", "probe"}: {Input: 10}, {"", "bob", "probe"}: {Input: 7}})
	}
}

// Covers R2302.
func TestAnOTelSessionFindsAResumedSessionBehindADeletedOne(t *testing.T) {
	r := newTotalsRig(t)
	r.add(used("s", aep.TypeUsage, 0, 100, ""), used("s.otel", aep.TypeUsage, 1, 100, ""))
	r.add(used("s.3", aep.TypeUsage, 0, 1000, ""), used("s.otel", aep.TypeUsage, 2, 1000, ""))
	r.want(map[usage.Names]usage.Amounts{{"", "", "probe"}: {Input: 1100}})
}

// Covers R2301.
func TestAFreeRunCoversOnlyItsOwnTokens(t *testing.T) {
	r := newTotalsRig(t)
	r.add(used("s", aep.TypeUsage, 0, 100, costing(0, "USD")), used("s", "run.finished", 1, 100, costing(0, "USD")))
	r.want(map[usage.Names]usage.Amounts{{"", "", "probe", "", "USD"}: {Input: 100, Priced: 100}})
}

// Covers R2302.
func TestAnOTelSessionsCostCoversTheTokensOfBoth(t *testing.T) {
	unpriced, priced := used("s", aep.TypeUsage, 0, 100, ""), used("s.otel", aep.TypeUsage, 0, 100, costing(1, "USD"))
	for _, events := range [][]relaytest.Event{{unpriced, priced}, {priced, unpriced}} {
		r := newTotalsRig(t)
		r.add(events...)
		var sum usage.Amounts
		for _, amounts := range r.totals {
			sum = sum.Plus(amounts)
		}
		if want := (usage.Amounts{Input: 100, Priced: 100, Cost: 1e9}); sum != want {
			t.Errorf("with %s first: %+v, want %+v", events[0].Session, sum, want)
		}
	}
}

// Covers R2302.
func TestOTelSessionsWithTwoCurrenciesCoverTheirTokensOnce(t *testing.T) {
	r := newTotalsRig(t)
	r.add(used("s", aep.TypeUsage, 0, 100, costing(1, "EUR")), used("s.otel", aep.TypeUsage, 0, 100, costing(1, "USD")))
	r.want(map[usage.Names]usage.Amounts{
		{"", "", "probe", "", "EUR"}: {Input: 100, Priced: 100, Cost: 1e9},
		{"", "", "probe", "", "USD"}: {Cost: 1e9},
	})
}

// A row keeps one currency, so neither half's row shows the other cost. Covers R2301 and R2302.
func TestASecondCurrencyCountsInAPair(t *testing.T) {
	r := newTotalsRig(t)
	r.add(used("s.otel", aep.TypeUsage, 0, 10, ""))
	r.add(used("s", aep.TypeUsage, 0, 10, costing(1, "USD")), used("s", aep.TypeUsage, 1, 10, costing(7, "EUR")))
	if got := r.totals[usage.Names{"", "", "probe", "", "EUR"}].Cost; got != 7e9 {
		t.Errorf("the cost in the second currency is %d", got)
	}
}

// Covers R2302.
func TestAPartCountsOnceAmongItsPair(t *testing.T) {
	for _, part := range []string{"s.2", "s.20"} { // nobody looks for the second, but it finds its OpenTelemetry session
		r := newTotalsRig(t)
		r.add(used("s", aep.TypeUsage, 0, 10, ""), used("s.otel", aep.TypeUsage, 0, 100, ""))
		r.add(used(part, aep.TypeUsage, 0, 95, ""))
		r.want(map[usage.Names]usage.Amounts{{"", "", "probe"}: {Input: 105}})
	}
}

// Covers R2302.
func TestAnOTelSessionRemembersOnlySomeTotalsForItsAdapter(t *testing.T) {
	r := newTotalsRig(t)
	want := map[usage.Names]usage.Amounts{}
	for i := range uint64(17) {
		model := fmt.Sprint("model", i)
		r.add(used("s.otel", aep.TypeUsage, i, 10, fmt.Sprintf(`,"gen_ai.request.model":%q`, model)))
		agent := "adapter"
		if i == 16 {
			agent = "probe"
		}
		want[usage.Names{"", "", agent, model}] = usage.Amounts{Input: 10}
	}
	r.add(relaytest.Event{Session: "s", Type: "session.started", Agent: "adapter"})
	r.want(want)
}

// A save may end between the two halves, so that the OpenTelemetry session's item is from before the adapter's
// first event, which the totals have. Covers R2302 and R1603.
func TestAnOTelSessionsTotalsMoveOnceAfterAnUnfinishedSave(t *testing.T) {
	r := newTotalsRig(t)
	r.add(used("s.otel", aep.TypeUsage, 0, 10, ""))
	older := r.table.Item("s.otel")
	older.Name = "s.otel"
	r.add(relaytest.Event{Session: "s", Type: "session.started", Agent: "adapter"})
	r.table.Delete("s.otel", Place{})
	if err := r.table.Load(older); err != nil {
		t.Fatal(err)
	}
	r.add(relaytest.Event{Session: "s.2", Type: "session.started", Agent: "adapter"})
	r.want(map[usage.Names]usage.Amounts{{"", "", "adapter"}: {Input: 10}})
}

// Covers R1106 and R2301.
func TestTokensHaveACostOnlyIfItCanBeRead(t *testing.T) {
	for total, cost := range map[string]int64{`1.25`: 125e7, `"1.25"`: 125e7, `"1E-7"`: 100, `".5"`: 5e8, `0`: 0, `"0.00"`: 0} {
		r := newTotalsRig(t)
		r.add(used("s", "run.finished", 0, 20, `,"cost":{"currency":"USD","total":`+total+`}`))
		r.want(map[usage.Names]usage.Amounts{{"", "", "probe", "", "USD"}: {Input: 20, Priced: 20, Cost: cost}})
	}
	for _, member := range []string{
		`"input":1`, `"total":null`, `"total":-1`, `"total":1e999`, `"total":{}`, `"total":""`, `"total":"-1"`,
		`"total":"$1"`, `"total":"1,25"`, `"total":"NaN"`, `"total":"Inf"`, `"total":"0x1p2"`, `"total":"1_0"`,
	} {
		r := newTotalsRig(t)
		r.add(used("s", "run.finished", 0, 20, `,"cost":{"currency":"USD",`+member+`}`))
		r.want(map[usage.Names]usage.Amounts{{"", "", "probe", "", ""}: {Input: 20}})
	}
}

// Covers R1106 and R2301.
func TestEveryEndOfARunReportsItsTotal(t *testing.T) {
	for _, end := range []string{"run.finished", "run.failed", "run.cancelled"} {
		r := newTotalsRig(t)
		r.add(used("s", aep.TypeUsage, 0, 10, costing(1, "USD")), used("s", end, 1, 30, costing(2, "USD")))
		r.want(map[usage.Names]usage.Amounts{{"", "", "probe", "", "USD"}: {Input: 30, Priced: 30, Cost: 2e9}})
	}
}
