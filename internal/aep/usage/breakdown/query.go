package breakdown

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/sluice-relay/sluice/internal/aep/usage"
	"github.com/sluice-relay/sluice/internal/lib/units"
)

// DefaultBy names the rows of a query that does not say.
const DefaultBy = "project"

const defaultDays = 30

// Parameters lists what [ParseQuery] reads.
var Parameters = []string{"since", "until", "by", "format"}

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
	Since, Until usage.Day
	By           []string
	Format       Format
}

// ParseQuery reads the parameters that value returns, which is "" for a missing one. An
// error begins with the parameter's name.
func ParseQuery(value func(name string) string, now time.Time) (q Query, err error) {
	var ok bool
	if q.Until, ok = usage.ParseDay(cmp.Or(value("until"), usage.DayOf(now.UnixMilli()).String())); !ok {
		return q, errors.New("until must be a date such as 2026-01-31")
	}
	q.Since = q.Until - defaultDays + 1
	if text := value("since"); text != "" {
		q.Since, ok = parseSince(text, now)
	}
	if !ok {
		return q, errors.New("since must be an age such as 30d, a date such as 2026-01-31, or an RFC 3339 time")
	}
	if q.Since > q.Until {
		return q, fmt.Errorf("since must not be after the last day, %s", q.Until)
	}
	for name := range strings.SplitSeq(cmp.Or(value("by"), DefaultBy), ",") {
		name = strings.TrimSpace(name)
		if !slices.Contains(columns[:], name) || slices.Contains(q.By, name) {
			return q, fmt.Errorf("by must list some of %s, each once", strings.Join(columns[:], ", "))
		}
		q.By = append(q.By, name)
	}
	q.Format = Format(cmp.Or(value("format"), string(JSON)))
	if q.Format.ContentType() == "" {
		return q, errors.New("format must be json, csv or table")
	}
	return q, nil
}

// parseSince takes whole days for days of the calendar, of which today is the last.
func parseSince(text string, now time.Time) (usage.Day, bool) {
	if day, ok := usage.ParseDay(text); ok {
		return day, true
	}
	if age, err := units.ParseDuration(text, 0); err == nil && age > 0 && strings.HasSuffix(text, "d") {
		now = now.Add(24 * time.Hour)
	}
	t, ok := units.ParseTime(strings.ReplaceAll(text, " ", "+"), now, units.Ages{}) // R1554
	return usage.DayOf(t.UnixMilli()), ok
}
