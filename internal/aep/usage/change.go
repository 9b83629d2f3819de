package usage

import "github.com/sluice-relay/sluice/engine/stream"

// maxLateDays is the most days by which an event's own time may precede its arrival and still be
// believed. An agent's adapter keeps undelivered events for that long; an earlier time more likely
// comes from a wrong clock.
const maxLateDays = 7

// Change is what one event does to the totals. Its names may share the event's bytes.
type Change struct {
	// Moves are applied before Spent. They reassign the usage of earlier events to other names.
	Moves []Move
	Spent Spending // without Amounts if the event has no usage
}

// Move reassigns amounts of usage from the names (person, project, model and so on) in Entry to
// those in To. Entry.Day is the day on which the events with those amounts arrived.
type Move struct {
	Entry
	To Names
}

// Spending is what an event adds, as far as its session's summary knows.
type Spending struct {
	Names Names
	Amounts
	Millis int64 // the event's own time, or 0

	// The fields below keep usage from being counted twice after the session's summary, which
	// normally detects duplicates, has been lost. They are compared with the totals' own record of
	// what they have counted of the session. See [receipt].

	Session  uint64 // a hash of its name; 0 if the event has no usage
	Position stream.Sequence
	// Renumbered says that the relay chose the position, so that a resend may get another.
	Renumbered bool
	Run        uint64  // a hash of its name, or 0
	EndsRun    bool    // Reported is the run's total
	Reported   Amounts // as the event says
	// Before and After are the [Amounts.Version] (the sum of tokens and cost) of all usage in the
	// session's summary, before and after this event. A Before that is lower than the After of the
	// session's previous event shows that the summary was lost.
	Before, After int64
}

// update is one change to one day's totals: it adds usage, or reassigns usage to other names
// (person, project, model and so on). Its amounts exclude any usage that the totals already have,
// such as that of a resent event; see [receipt].
type update struct {
	at      TimedPlace
	date    Day // of the arrival
	names   Names
	amounts Amounts
	slot    slot   // unused in a move, which keeps the times that it finds
	to      *Names // nil unless it is a move
}

// versionIncrease returns by how much the update raises its day's version, the sum of all tokens
// and cost that the day has counted. A move only reassigns usage, so it leaves the version as it
// is.
func (p *update) versionIncrease() int64 {
	if p.to != nil {
		return 0
	}
	return p.amounts.Version()
}

// slot says when usage happened, counted from the day of its arrival.
type slot struct {
	daysEarlier uint8 // at most maxLateDays
	hour        uint8 // in UTC, or anyHour
}

const anyHour = 24

// slotOf returns the day and hour under which to count an event's usage, from two times in Unix
// milliseconds. It uses the event's own time, unless that is in the future or more than
// maxLateDays old; then it uses the time of arrival (R2314).
func slotOf(happened, arrived int64) slot {
	if happened > arrived || happened < arrived-maxLateDays*dayMillis {
		happened = arrived
	}
	return slot{
		daysEarlier: uint8(DayOf(arrived) - DayOf(happened)),
		hour:        uint8(happened % dayMillis / hourMillis),
	}
}

// total returns a total with the slot's time, for an arrival on a day.
func (s slot) total(arrival Day) Total {
	t := Total{Day: arrival - Day(s.daysEarlier), Hour: int(s.hour)}
	if s.hour == anyHour {
		t.Hour = WholeDay
	}
	return t
}
