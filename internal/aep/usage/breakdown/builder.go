package breakdown

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/sluice-relay/sluice/internal/aep/usage"
)

// The ids of names that need no room.
const (
	emptyID    = 0 // also of the columns that are not asked for
	overflowID = 1
	unknownID  = math.MaxUint32 // a new name when the rows are full; no group has it
)

// Builder adds up totals.
//
// A report can have many rows, so it keeps them as small groups with numbers for names, and
// makes each [Row] only while it is written.
type Builder struct {
	// MakeRoom, if set, is told about how many bytes the text will take, before they are allocated.
	// It reports whether they fit.
	MakeRoom func(bytes int64) bool

	query  Query
	pause  func()
	wanted [columnCount]bool

	days        map[span]usage.Day
	approximate map[ApproximateDay]struct{}

	names      []string // by id
	ids        map[string]uint32
	currencies map[string]string // one copy of each
	groups     []*group          // in the order of their first totals
	byKey      map[groupKey]*group
	total      byCurrency
	folds      [limitCount]fold
}

// group is what becomes a row.
type group struct {
	key     groupKey
	amounts byCurrency
}

type groupKey struct {
	day usage.Day
	ids [columnCount]uint32 // that of the day's column is unused
}

// NewBuilder returns a builder without totals. It calls pause for each total and row, so
// that its caller can give way to other work.
func NewBuilder(q Query, pause func()) *Builder {
	b := &Builder{
		query:       q,
		pause:       pause,
		days:        map[span]usage.Day{},
		approximate: map[ApproximateDay]struct{}{},
		names:       []string{emptyID: "", overflowID: usage.Overflow},
		ids:         map[string]uint32{"": emptyID, usage.Overflow: overflowID},
		currencies:  map[string]string{},
		byKey:       map[groupKey]*group{},
	}
	for i, column := range columns {
		b.wanted[i] = slices.Contains(q.By, column)
	}
	return b
}

// Add adds one of a fleet's totals, unless it counts under a day outside the query's.
func (b *Builder) Add(fleet string, t usage.Total) {
	b.pause()
	day := b.dayOf(span{t.Day, t.Hour})
	if !b.query.includes(day) {
		return
	}
	key := b.keyOf(day, fleet, t.Names)
	currency := b.currencyOf(t.Names[usage.Currency])
	if lost := lostNames(key, t.Names[usage.Currency] == usage.Overflow); lost != nil {
		b.folds[limitOfTotals].add(lost, currency, t.Amounts)
	}
	if currency != t.Names[usage.Currency] {
		b.folds[limitOfCurrencies].add([]string{currencyName}, currency, t.Amounts)
	}
	b.total.add(currency, t.Amounts)
	if len(b.groups) >= maxRows && b.byKey[key] == nil {
		b.addFolded(limitOfRows, key, currency, t.Amounts)
		return
	}
	b.groupOf(key).amounts.add(currency, t.Amounts)
}

// dayOf returns the day under which a span counts, and notes the days that this makes approximate.
func (b *Builder) dayOf(s span) usage.Day {
	if day, ok := b.days[s]; ok {
		return day
	}
	day, first, last := b.query.place(s)
	b.days[s] = day
	// Without a row for each day, only the ends of the period matter.
	isWithin := !b.wanted[byDay] && b.query.includes(first) && b.query.includes(last)
	if first == last || isWithin {
		return day
	}
	reason := splitHour
	if s.hour == usage.WholeDay {
		reason = wholeDay
	}
	for _, side := range []usage.Day{first, last} {
		if b.query.includes(side) {
			b.approximate[ApproximateDay{side.String(), reason}] = struct{}{}
		}
	}
	return day
}

func (b *Builder) keyOf(day usage.Day, fleet string, n usage.Names) (key groupKey) {
	if b.wanted[byDay] {
		key.day = day
	}
	names := [columnCount]string{byFleet: fleet, byProject: n[usage.Project], byPerson: n[usage.Person], byAgent: n[usage.Agent], byModel: n[usage.Model]}
	for i := byFleet; i < columnCount; i++ {
		if b.wanted[i] {
			key.ids[i] = b.idOf(names[i])
		}
	}
	return key
}

func (b *Builder) idOf(name string) uint32 {
	if id, ok := b.ids[name]; ok {
		return id
	}
	if len(b.groups) >= maxRows {
		return unknownID
	}
	name = strings.Clone(name) // or it may keep a whole day's totals alive
	id := uint32(len(b.names))
	b.names = append(b.names, name)
	b.ids[name] = id
	return id
}

func (b *Builder) currencyOf(name string) string {
	if held, ok := b.currencies[name]; ok {
		return held
	}
	if len(b.currencies) >= maxCurrencies {
		return usage.Overflow
	}
	name = strings.Clone(name)
	b.currencies[name] = name
	return name
}

func (b *Builder) groupOf(key groupKey) *group {
	g := b.byKey[key]
	if g == nil {
		g = &group{key: key}
		b.byKey[key] = g
		b.groups = append(b.groups, g)
	}
	return g
}

// Text returns the answer in the query's format, and ends the builder's use. It returns nil if
// MakeRoom finds no room.
func (b *Builder) Text(completeSince time.Time, outdated string) []byte {
	rowBytes := b.foldBeyondSize()
	b.byKey, b.ids = nil, nil // the text needs their memory
	b.groups = slices.DeleteFunc(b.groups, func(g *group) bool { return len(g.amounts) == 0 })
	b.sortGroups()
	if b.MakeRoom != nil && !b.MakeRoom(int64(max(rowBytes, len(b.groups)*b.paddedBytes()))) {
		return nil
	}
	a := &Answer{
		Since:         b.query.Since.String(),
		Until:         b.query.Until.String(),
		Zone:          b.query.zone,
		CompleteSince: completeSince,
		By:            b.query.By,
		Total:         b.total.sum(),
		Outdated:      outdated,
		Folded:        b.folded(),
	}
	a.Approximate = slices.SortedFunc(maps.Keys(b.approximate), func(x, y ApproximateDay) int {
		return cmp.Or(cmp.Compare(x.Day, y.Day), cmp.Compare(x.Reason, y.Reason))
	})
	return a.write(b.query.Format, b.rows, rowBytes)
}

// sortGroups orders them by the query's columns. No name sorts after [usage.Overflow].
func (b *Builder) sortGroups() {
	var order []int
	for _, column := range b.query.By {
		order = append(order, slices.Index(columns[:], column))
	}
	slices.SortFunc(b.groups, func(x, y *group) int {
		b.pause()
		for _, i := range order {
			if i == byDay && x.key.day != y.key.day {
				return cmp.Compare(x.key.day, y.key.day)
			}
			if x.key.ids[i] != y.key.ids[i] {
				return strings.Compare(b.names[x.key.ids[i]], b.names[y.key.ids[i]])
			}
		}
		return 0
	})
}

func (b *Builder) rows(yield func(Row) bool) {
	for _, g := range b.groups {
		b.pause()
		if !yield(b.rowOf(g)) {
			return
		}
	}
}

func (b *Builder) rowOf(g *group) Row {
	row := Row{Sum: g.amounts.sum(), Folded: lostNames(g.key, g.amounts.indexOf(usage.Overflow) >= 0)}
	for i, field := range row.names() {
		if !b.wanted[i] {
			continue
		}
		name := shown(b.names[g.key.ids[i]])
		if i == byDay {
			name = g.key.day.String()
		}
		*field = &name
	}
	return row
}
