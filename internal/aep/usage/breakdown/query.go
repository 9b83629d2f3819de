package breakdown

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/sluice-relay/sluice/internal/aep/usage"
)

// DefaultBy names the rows of a query that does not say.
const DefaultBy = "project"

// Parameters lists what [ParseQuery] reads.
var Parameters = []string{"since", "until", "tz", "by", "format", "large"}

// The indexes of columns.
const (
	byDay = iota
	byFleet
	byProject
	byPerson
	byAgent
	byModel
	columnCount
)

var columns = [columnCount]string{"day", "fleet", "project", "person", "agent", "model"}

// Query says which days to add up, and how (R2310).
type Query struct {
	Since, Until usage.Day // dates in the zone
	By           []string
	Format       Format

	zone     string    // "" unless one was asked for
	now      time.Time // in the zone
	maxBytes int       // of all rows
}

// ParseQuery reads the parameters that value returns, which is "" for a missing one. An
// error begins with the parameter's name. It may read a zone's file, so no loop calls it.
func ParseQuery(value func(name string) string, now time.Time) (q Query, err error) {
	q.zone = withPlus(value("tz"))
	zone, err := LoadZone(q.zone)
	if err != nil {
		return q, err
	}
	q.now = now.In(zone)
	if err := q.parsePeriod(value("since"), value("until")); err != nil {
		return q, err
	}
	for name := range strings.SplitSeq(cmp.Or(value("by"), DefaultBy), ",") {
		name = strings.TrimSpace(name)
		if !slices.Contains(columns[:], name) || slices.Contains(q.By, name) {
			return q, fmt.Errorf("by must list some of %s, each once", strings.Join(columns[:], ", "))
		}
		q.By = append(q.By, name)
	}
	q.Format = FormatOf(value("format"))
	if q.Format.ContentType() == "" {
		return q, errors.New("format must be json, csv or table")
	}
	q.maxBytes = MaxRowBytes
	if q.Format == JSON && value("large") != "1" {
		q.maxBytes = maxSmallRowBytes
	}
	return q, nil
}

// UTCDays returns the first and the last UTC day whose totals the query needs.
func (q *Query) UTCDays() (first, last usage.Day) {
	if q.now.Location() == time.UTC {
		return q.Since, q.Until
	}
	return q.Since - 1, q.Until + 1
}

func (q *Query) includes(day usage.Day) bool { return q.Since <= day && day <= q.Until }
