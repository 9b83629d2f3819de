package breakdown

import (
	"errors"
	"regexp"
	"time"
	_ "time/tzdata" // for systems without a zone database, such as the container image

	"github.com/sluice-relay/sluice/internal/aep/usage"
)

const dayLength = 24 * time.Hour

// imageZone is where /etc/localtime links in most container images. Its file cannot be
// trusted: a zone that is mounted or copied over the link replaces the link's target.
const imageZone = "Etc/UTC"

// zoneName matches the names of the IANA database. They begin with a capital, unlike the
// other files in a system's copy of it, such as "localtime".
var zoneName = regexp.MustCompile(`^[A-Z][\w+-]{0,31}(/[A-Z][\w+-]{0,31}){0,2}$`)

var errZone = errors.New("tz must name a time zone, such as America/Los_Angeles or UTC")

// IsZone reports whether a name is valid for tz. It may read a file.
func IsZone(name string) bool {
	_, err := LoadZone(name)
	return name != "" && err == nil
}

// LoadZone returns the zone of a name, and UTC for "". It may read a file.
func LoadZone(name string) (*time.Location, error) {
	if name == "" {
		return time.UTC, nil
	}
	if name == "Local" || !zoneName.MatchString(name) { // Go takes "Local" for the relay's own zone
		return nil, errZone
	}
	if name == imageZone {
		return time.FixedZone(name, 0), nil
	}
	zone, err := time.LoadLocation(name)
	if err != nil {
		return nil, errZone
	}
	return zone, nil
}

// wallClock returns the time in UTC that has the date and the clock of t. All its days are equally long.
func wallClock(t time.Time) time.Time {
	_, offset := t.Zone()
	return t.UTC().Add(time.Duration(offset) * time.Second)
}

// dateOf returns the date of t in its own zone.
func dateOf(t time.Time) usage.Day { return usage.DayOf(wallClock(t).UnixMilli()) }

// Why a day is approximate.
const (
	wholeDay  = "whole_day"  // the total of a UTC day, which has no hours, lies across one of its ends
	splitHour = "split_hour" // the total of an hour does
)

// span is the time that a total covers.
type span struct {
	day  usage.Day
	hour int
}

// place returns the query's day under which a span counts (R2641). If the span lies across
// that zone's midnight, first and last are the days on both sides. Otherwise they equal day.
func (q *Query) place(s span) (day, first, last usage.Day) {
	start := time.Unix(0, 0).UTC().AddDate(0, 0, int(s.day))
	end := start.Add(dayLength)
	if s.hour != usage.WholeDay {
		start = start.Add(time.Duration(s.hour) * time.Hour)
		end = start.Add(time.Hour)
	}
	end = end.Add(-time.Millisecond)
	if start.Before(q.now) && q.now.Before(end) {
		end = q.now // nothing has been used later, so nothing counts under tomorrow
	}
	first = dateOf(start.In(q.now.Location()))
	last = dateOf(end.In(q.now.Location()))
	if first != last && s.hour == usage.WholeDay {
		return s.day, first, last
	}
	return first, first, last
}
