package usage

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/aep/history"
)

var noon = time.Date(2026, 1, 31, 12, 0, 0, 0, time.UTC)

// placeAt is that of a batch which was stored some time after noon.
func placeAt(batch uint64, after time.Duration) TimedPlace {
	return TimedPlace{Batch: batch, Millis: noon.Add(after).UnixMilli()}
}

func tokens(n int64, names Names) *Change {
	return &Change{Spent: Spending{Names: names, Amounts: Amounts{Input: n}}}
}

// spend adds a token that was stored some days after noon.
func spend(b *FleetTotals, batch uint64, days int, names Names) {
	b.Add(placeAt(batch, time.Duration(days)*24*time.Hour), tokens(1, names))
}

// tokensBy lists the tokens of each key, in the order of the keys.
func tokensBy(b *FleetTotals, key func(Total) string) string {
	sums := map[string]int64{}
	b.Each(0, 1<<30, func(t Total) { sums[key(t)] += t.Input })
	var text []string
	for _, name := range slices.Sorted(maps.Keys(sums)) {
		text = append(text, fmt.Sprint(name, "=", sums[name]))
	}
	return strings.Join(text, " ")
}

func dayOf(t Total) string     { return t.Day.String() }
func hourOf(t Total) string    { return fmt.Sprint(t.Day.String()[5:], "@", t.Hour) }
func projectOf(t Total) string { return t.Names[Project] }

func wantTokens(t *testing.T, b *FleetTotals, key func(Total) string, want string) {
	t.Helper()
	if got := tokensBy(b, key); got != want {
		t.Errorf("\n got %q\nwant %q", got, want)
	}
}

// shelf is a checkpoint.
type itemStore map[history.ItemKey][]byte

// save stores what has changed, and returns how many items that took.
func (sh itemStore) save(s *NodeTotals) int {
	items := s.Items(false)
	for _, key := range s.ReceiptKeys(false) {
		items = append(items, s.ReceiptItem(key))
	}
	for _, it := range items {
		sh[it.ItemKey] = it.Data
		if it.Data == nil {
			delete(sh, it.ItemKey)
		}
		s.Saved(it)
	}
	return len(items)
}

func (sh itemStore) items() (items []history.Item) {
	for key, data := range sh {
		items = append(items, history.Item{ItemKey: key, Data: data})
	}
	return items
}

// open starts a relay that keeps some days.
func (sh itemStore) open(days int) (*NodeTotals, Loaded) {
	s := NewNodeTotals(days, noon)
	s.ChangeLog()
	loaded := s.Load(s.Collect(sh.items()...), 1<<40)
	return s, loaded
}

// Covers R2314.
func TestUsageCountsWhenItHappened(t *testing.T) {
	f := func(ago time.Duration, want string) {
		t.Helper()
		b := NewNodeTotals(30, noon).Of("f")
		change := tokens(1, Names{})
		change.Spent.Millis = noon.Add(-ago).UnixMilli()
		b.Add(placeAt(1, 0), change)
		wantTokens(t, b, hourOf, want)
	}
	f(0, "01-31@12=1")
	f(time.Millisecond, "01-31@11=1")
	f(13*time.Hour, "01-30@23=1")
	f(7*24*time.Hour, "01-24@12=1")
	f(7*24*time.Hour+time.Millisecond, "01-31@12=1")
	f(-13*time.Hour, "01-31@12=1")
}

// Covers R2314.
func TestAReportFindsUsageThatArrivedAfterItsLastDay(t *testing.T) {
	b := NewNodeTotals(3, noon).Of("f")
	for i, daysAgo := range []int{0, 2, 3} {
		change := tokens(1, Names{})
		change.Spent.Millis = noon.AddDate(0, 0, -daysAgo).UnixMilli()
		b.Add(placeAt(uint64(i+1), 0), change)
	}
	var found []string
	b.Each(0, DayOf(noon.UnixMilli())-1, func(t Total) { found = append(found, dayOf(t)) })
	if !slices.Equal(found, []string{"2026-01-29"}) { // the day before that is not kept
		t.Error(found)
	}
}

// Covers R2302 and USAGE-3.
func TestAMoveKeepsTheHours(t *testing.T) {
	b := NewNodeTotals(9, noon).Of("f")
	otel, adapter := Names{"otel"}, Names{"adapter"}
	b.Add(placeAt(1, 0), tokens(5, otel)) // of another session
	b.Add(placeAt(2, time.Hour), tokens(3, otel))
	b.Add(placeAt(3, 2*time.Hour), tokens(4, otel))
	move := &Change{Moves: []Move{{Entry{DayOf(noon.UnixMilli()), otel, Amounts{Input: 7}}, adapter}}}
	for range 2 { // the log is read again
		b.Add(placeAt(4, 20*time.Hour), move)
	}
	wantTokens(t, b, func(t Total) string { return projectOf(t) + hourOf(t) }, "adapter01-31@13=3 adapter01-31@14=4 otel01-31@12=5")
}

// Covers R2303 and USAGE-2.
func TestALargeTeamHasExactRows(t *testing.T) {
	t.Parallel()
	s, saved := NewNodeTotals(9, noon), itemStore{}
	namesOf := func(i int) Names {
		return Names{fmt.Sprint("project-", i/5), fmt.Sprint("person-", i/50), "coder", fmt.Sprint("model-", i%5), "USD"}
	}
	const lines = 2000 * 10 * 5
	for i := range lines {
		s.Of("f").Add(placeAt(uint64(i+1), 0), tokens(int64(i+1), namesOf(i)))
	}
	s.Fit(noon)
	saved.save(s)
	s.Of("f").Add(placeAt(lines+1, time.Hour), tokens(1, Names{"other"}))
	if n := saved.save(s); n != 3 {
		t.Errorf("one event changed %d items, want its page, the outline and the extent", n)
	}
	loaded, result := saved.open(9)
	found := 0
	loaded.Of("f").Each(0, 1<<30, func(total Total) {
		found++
		if total.Names != namesOf(int(total.Input-1)) && total.Names != (Names{"other"}) {
			t.Fatalf("%d tokens under %q", total.Input, total.Names)
		}
	})
	outline, err := dayOfOutline(saved[outlineKey("f", DayOf(noon.UnixMilli()))])
	if found != lines+1 || result.NeedsRecount() || err != nil || outline.version != lines*(lines+1)/2+1 {
		t.Errorf("%d totals, %+v, outline: %v", found, result, err)
	}
	for key, data := range saved {
		if len(data) > 64<<10 {
			t.Errorf("%v has %d bytes", key, len(data))
		}
	}
}

// Covers R2303.
func TestADayIsBoundedAndLosesNothing(t *testing.T) {
	b := NewNodeTotals(1, noon).Of("f")
	b.days[DayOf(noon.UnixMilli())] = &day{open: newLineTable(smallBounds)}
	const events = 3 * maxOutlineLines
	for i := range events {
		long := fmt.Sprint(i, "\xff", strings.Repeat("é", 200))
		spend(b, uint64(i+1), 0, Names{long, fmt.Sprint(i % 100), fmt.Sprint(i / 100), "", fmt.Sprint(i % 20)})
	}
	var lines, all, overflow int64
	b.Each(0, 1<<30, func(total Total) {
		lines++
		all += total.Input
		if total.Names[Person] == Overflow {
			overflow += total.Input
		}
		if len(total.Names[Project]) > maxNameBytes {
			t.Errorf("a name of %d bytes", len(total.Names[Project]))
		}
	})
	if all != events || overflow != events-maxOutlineLines || lines > maxOutlineLines+maxCurrencies+fixedIDs {
		t.Errorf("%d tokens, %d of them in the overflow, in %d lines", all, overflow, lines)
	}
}

// Covers R2315.
func TestOldHoursFoldIntoTheirDays(t *testing.T) {
	s, saved := NewNodeTotals(400, noon), itemStore{}
	b := s.Of("f")
	late := tokens(4, Names{})
	late.Spent.Millis = noon.Add(-13 * time.Hour).UnixMilli()
	b.Add(placeAt(1, 0), tokens(1, Names{}))
	b.Add(placeAt(2, time.Hour), late)
	b.Add(placeAt(3, time.Hour), tokens(2, Names{}))
	b.Add(placeAt(4, 24*time.Hour), tokens(8, Names{}))
	saved.save(s)
	s.Fit(noon.AddDate(0, 0, hourlyDays-1))
	wantTokens(t, b, hourOf, "01-30@23=4 01-31@12=1 01-31@13=2 02-01@12=8")
	s.Fit(noon.AddDate(0, 0, hourlyDays))
	saved.save(s)
	loaded, _ := saved.open(400)
	wantTokens(t, loaded.Of("f"), hourOf, "01-30@-1=4 01-31@-1=3 02-01@12=8")
}

// Covers R2315.
func TestTheFleetWithMostHoursFoldsItsOldest(t *testing.T) {
	s := NewNodeTotals(9, noon)
	s.budget.extraCells = 3
	for i, hour := range []time.Duration{0, 1, 2, 24, 25, 26} {
		s.Of("busy").Add(placeAt(uint64(i+1), hour*time.Hour), tokens(1, Names{}))
	}
	s.Of("calm").Add(placeAt(7, -24*time.Hour), tokens(1, Names{}))
	s.Of("calm").Add(placeAt(8, -23*time.Hour), tokens(1, Names{}))
	s.Fit(noon)
	wantTokens(t, s.Of("busy"), hourOf, "01-31@-1=3 02-01@12=1 02-01@13=1 02-01@14=1")
	wantTokens(t, s.Of("calm"), hourOf, "01-30@12=1 01-30@13=1")
}

// Covers R2315.
func TestBeyondItsMemoryADayKeepsItsLargestLines(t *testing.T) {
	s, saved := NewNodeTotals(9, noon), itemStore{}
	const lines = 3 * maxOutlineLines
	for i := range lines {
		s.Of("f").Add(placeAt(uint64(i+1), 0), tokens(1, Names{fmt.Sprint(i % 100), fmt.Sprint(i / 100)}))
	}
	s.Of("f").Add(placeAt(lines+1, 0), tokens(1000, Names{"large"}))
	saved.save(s)
	s.budget.bytes = 1
	s.Fit(noon)
	saved.save(s)
	loaded, result := saved.open(9)
	got := tokensBy(loaded.Of("f"), func(t Total) string { return strings.Trim(projectOf(t), "0123456789") })
	if want := fmt.Sprintf("=%d large=1000 %s=%d", maxOutlineLines-1, Overflow, lines-maxOutlineLines+1); got != want || result.NeedsRecount() {
		t.Errorf("got %q, want %q; %+v", got, want, result)
	}
}

// Covers R2306 and R2307.
func TestOldDaysGo(t *testing.T) {
	s, saved := NewNodeTotals(2, noon), itemStore{}
	b := s.Of("f")
	for day := range 2 {
		spend(b, uint64(day+1), day, Names{})
	}
	saved.save(s)
	s.Expire(noon.AddDate(0, 0, 2))
	spend(b, 3, 0, Names{})
	wantTokens(t, b, dayOf, "2026-02-01=1")
	if due, changed := s.TakeDue(), saved.save(s); !due || changed != 3 || len(saved) != 3 {
		t.Errorf("due: %t; %d items changed, and %d are left", due, changed, len(saved))
	}
	if since := s.CompleteSince(b); !since.Equal(noon.Add(12 * time.Hour)) {
		t.Errorf("complete since %v", since)
	}
}

// Covers R2307.
func TestZeroDaysEraseEverything(t *testing.T) {
	s, saved := NewNodeTotals(2, noon), itemStore{}
	change := tokens(1, Names{})
	change.Spent.Session = 1
	s.Of("f").Add(placeAt(1, 0), change)
	saved.save(s)
	s, _ = saved.open(0)
	s.Of("f").Add(placeAt(2, 0), change)
	if due, changed := s.TakeDue(), saved.save(s); !due || changed != 4 || len(saved) != 0 {
		t.Errorf("due: %t; %d items changed, and %d are left", due, changed, len(saved))
	}
}

// Covers R2306.
func TestALossMovesOnlyItsFleetsCompleteness(t *testing.T) {
	s, saved := NewNodeTotals(9, noon), itemStore{}
	hours := func(n time.Duration) func() int64 { return noon.Add(n * time.Hour).UnixMilli }
	s.Advance(10)
	s.NoteLoss("", 10, hours(9)) // all of it was counted
	s.NoteLoss("flood", 11, hours(2))
	saved.save(s)
	saved[outlineKey("damaged", DayOf(noon.UnixMilli()))] = []byte{1}
	loaded, _ := saved.open(9)
	loaded.NoteLoss("", 5, hours(30))
	for fleet, want := range map[string]time.Duration{"calm": 0, "flood": 2, "damaged": 12} {
		if got := loaded.CompleteSince(loaded.Of(fleet)).Sub(noon); got != want*time.Hour {
			t.Errorf("%s is complete after %v, want %d hours", fleet, got, want)
		}
	}
}
