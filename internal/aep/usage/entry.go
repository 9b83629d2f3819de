package usage

import "time"

// CostUnits is the number of units in one of a currency. Sums of whole units do not
// depend on the order of the events.
const CostUnits = 1e9

// maxAmount keeps sums from overflowing.
const maxAmount = 1<<62 - 1

const dayMillis = 24 * 60 * 60 * 1000

// Day is a UTC day, counted from 1970.
type Day int32

// DayOf returns the day of a time in Unix milliseconds.
func DayOf(millis int64) Day { return Day(millis / dayMillis) }

// ParseDay reverses [Day.String].
func ParseDay(text string) (Day, bool) {
	t, err := time.Parse(time.DateOnly, text)
	return DayOf(t.UnixMilli()), err == nil
}

func (d Day) millis() int64 { return int64(d) * dayMillis }

func (d Day) String() string { return time.UnixMilli(d.millis()).UTC().Format(time.DateOnly) }

// The indexes of [Names]. They are stored.
const (
	Project = iota
	Person
	Agent
	Model
	Currency
	dimensions
)

// Overflow stands for the names beyond a bound. It is not valid UTF-8, so no publisher can
// use it.
const Overflow = "\xffother"

// Other is how version 1.1.0 spells Overflow, in what it stores and in its reports.
const Other = "other"

// Names say what an amount belongs to. One that the agent did not send is "".
type Names [dimensions]string

// Amounts are tokens and cost.
type Amounts struct {
	Input, Output int64
	Priced        int64 // the tokens that a cost covers
	Cost          int64 // in CostUnits
}

// Plus saturates instead of overflowing.
func (a Amounts) Plus(b Amounts) Amounts {
	sum := func(x, y int64) int64 { return max(min(x+y, maxAmount), -maxAmount) }
	return Amounts{sum(a.Input, b.Input), sum(a.Output, b.Output), sum(a.Priced, b.Priced), sum(a.Cost, b.Cost)}
}

// Negated returns the amounts that take a back.
func (a Amounts) Negated() Amounts { return Amounts{-a.Input, -a.Output, -a.Priced, -a.Cost} }

// Entry is a total, or a change to one.
type Entry struct {
	Day   Day
	Names Names
	Amounts
}

// WholeDay is the hour of a total that has none.
const WholeDay = -1

// Total is what was spent under some names at some time.
type Total struct {
	Day   Day
	Hour  int // 0 to 23 in UTC, or WholeDay
	Names Names
	Amounts
}

// Stamp says where and when an event was stored. Without a history, Batch is 0.
type Stamp struct {
	Batch  uint64
	Index  uint32
	Millis int64
}

// covers reports whether an event is not later than s. The time decides too, because a
// restored log can use a batch's number again.
func (s Stamp) covers(event Stamp) bool {
	inOrder := event.Batch < s.Batch || event.Batch == s.Batch && event.Index <= s.Index
	return event.Batch != 0 && inOrder && event.Millis <= s.Millis
}
