package listing

import (
	"errors"
	"slices"
	"strings"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/internal/aep/hub"
	"github.com/sluice-relay/sluice/internal/aep/usage"
	"github.com/sluice-relay/sluice/internal/aep/usage/breakdown"
	"github.com/sluice-relay/sluice/internal/auth"
)

// MayReadUsage returns nil if a grant may read a fleet's usage totals, and otherwise an error for
// the client that says why not (R2313). A fleet of "" means all fleets that the grant sees.
func MayReadUsage(g *auth.Grant, fleet string) error {
	switch {
	case !g.Can(auth.Observe):
		return errors.New(hub.MissingRight(auth.Observe))
	case g.Filter != nil:
		return errors.New("the totals cover a whole fleet, and this token has a filter")
	case g.Capture == aep.CeilingAt(aep.LevelNone):
		return errors.New("this token's capture level, none, hides usage")
	case fleet != "" && fleet != g.Fleet && !g.AllFleets:
		return errors.New("this token reads only the fleet " + g.Fleet)
	}
	return nil
}

// ErrReportTooLarge means that writing a report could get the relay killed (R4483).
var ErrReportTooLarge = errors.New("this report does not fit into the relay's memory limit (SLUICE_MEMORY_LIMIT); " +
	"ask for fewer days or columns, or for one fleet")

// Usage returns the body of GET /usage, for all fleets that g sees or for the named one.
func (s *Queries) Usage(queue *Queue, g *auth.Grant, fleet string, q breakdown.Query, outdated string) (body []byte, err error) {
	// Sort the fleets by name, so that all nodes give the same report. Each node learns of fleets
	// in its own order, and the order decides which of the report's groups are merged into the
	// catch-all group "other" when there are too many.
	fleets := slices.SortedFunc(slices.Values(s.hub.FleetsOf(g)), func(a, b *hub.Fleet) int { return strings.Compare(a.Name, b.Name) })
	s.InTurn(queue, func() {
		b := breakdown.NewBuilder(q, queue.turn.Yield)
		b.MakeRoom = s.hub.Memory.MakeRoom
		first, last := q.UTCDays()
		var totals []*usage.FleetTotals
		for _, f := range fleets {
			if fleet != "" && f.Name != fleet {
				continue
			}
			totals = append(totals, f.Usage)
			f.Usage.Each(first, last, func(t usage.Total) { b.Add(f.Name, t) })
		}
		body = b.Text(s.hub.Usage.CompleteSince(totals...), outdated)
		if body == nil {
			err = ErrReportTooLarge
		}
	})
	return body, err
}
