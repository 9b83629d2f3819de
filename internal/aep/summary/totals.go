package summary

import (
	"slices"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/internal/aep/pairing"
	"github.com/sluice-relay/sluice/internal/aep/usage"
)

// This file decides what an event changes in its fleet's totals of usage (R2301, R2302). A tool
// may report the same work twice: through the adapter, as the sessions ID, ID.2 and so on (the
// parts), and through OpenTelemetry, as ID.otel. The totals count it once.

const (
	// maxParts bounds the adapter's sessions that are compared with one OpenTelemetry session.
	maxParts = 256
	// maxMissingParts bounds the gaps in the search for the sessions ID.2, ID.3 and so on, which
	// continue a session ID. The search stops once more than this many in a row are missing, as
	// deleted or expired ones are.
	maxMissingParts = 8
	// maxUnpaired bounds the usage entries that an OpenTelemetry session remembers. If the adapter
	// later reports the same work as a session of its own, these entries are reassigned to that
	// session's project, person and agent.
	maxUnpaired = 16
)

// LoadPair calls load for a session, and for each session that may report the same usage: the
// OpenTelemetry session ID.otel and the adapter's ID, ID.2 and so on. load must bring a summary
// into memory, and report whether it exists. isStored must report whether the catalog may have
// a session with from <= name < before.
func (t *Table) LoadPair(session string, load func(name string) (exists bool), isStored func(from, before string) bool) {
	exists := load(session)
	base, reports := pairing.CutOTelSuffix(session)
	if reports {
		// Look for sessions in which the adapter reports the same work: ID (here base), ID.2 and so
		// on. Most OpenTelemetry sessions have none, so a new one makes a single range query
		// instead of looking up each name. ID itself may be gone, so the range also covers each
		// ID.N: ":" sorts right after the digits.
		exists = exists || t.holdsPart(base) || isStored(base, base+".:")
	} else {
		base, _, exists = pairing.Find(session, func(id string) bool { return load(pairing.OTelSession(id)) })
	}
	if exists {
		eachPart(base, load)
	}
}

// holdsPart reports whether one of the adapter's sessions is in memory, or waits to be saved.
func (t *Table) holdsPart(base string) (found bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	eachPart(base, func(name string) bool {
		_, isUnsaved := t.unsaved[name]
		found = found || isUnsaved || t.byName[name] != nil
		return false
	})
	return found
}

// MayLackPair reports whether [Table.LoadPair] must be called before ev is added, to load ev's
// session and the sessions that report the same usage. It must if some summaries are only on disk,
// and either ev's session is not in memory, or ev has usage and one of those other sessions may
// have been evicted.
func (t *Table) MayLackPair(ev *aep.Event) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.cataloged {
		return false
	}
	m := t.byName[ev.Session()]
	return m == nil || (!m.hasPair && usageOf(ev) != aep.Usage{})
}

// eachPart visits ID, ID.2 and so on, until too many in a row do not exist.
func eachPart(base string, visit func(name string) (exists bool)) {
	visit(base)
	for n, found := 2, 1; n <= min(found+maxMissingParts+1, maxParts); n++ {
		if visit(pairing.Part(base, uint32(n))) {
			found = n
		}
	}
}

// pair is an OpenTelemetry session and the adapter's sessions for the same work (R1246). These
// are its two halves.
type pair struct {
	otel  *summary
	parts []*summary // the latest last; empty unless both halves exist
}

func pairOf(all map[string]*summary, m *summary) (p pair) {
	base, reports := pairing.CutOTelSuffix(m.name)
	if reports {
		p.otel = m
	} else if id, _, ok := pairing.Find(m.name, func(id string) bool { return all[pairing.OTelSession(id)] != nil }); ok {
		base = id
		p.otel = all[pairing.OTelSession(id)]
	}
	if p.otel == nil || !p.otel.joins(m) {
		return p
	}
	eachPart(base, func(name string) bool {
		part := all[name]
		if p.otel.joins(part) && !aep.OnlyReports(name) {
			p.parts = append(p.parts, part)
		}
		return part != nil
	})
	if !reports && !slices.Contains(p.parts, m) { // the search of eachPart stopped before m
		p.parts = append(p.parts, m)
	}
	return p
}

// split records that one session of the pair (sessions that report the same work) is being evicted
// from memory, so that all of them are loaded again before the next event with usage.
func (p pair) split() {
	for _, part := range p.parts {
		part.hasPair, p.otel.hasPair = false, false
	}
}

// joins reports whether part, a session published by a tool's adapter, may be treated as reporting
// the same work as m, an OpenTelemetry session. If m has an owner, both must have the same one
// (R1747). The result is false if part is nil.
func (m *summary) joins(part *summary) bool {
	return part != nil && (m.owner == "" || m.owner == part.owner)
}

// beyond returns how much of m's new usage, grown, has not been counted already. A pair reports the
// same work from two sides, OpenTelemetry and the adapter, and m is on one of them. For each amount
// (tokens or cost), the totals thus count the larger side instead of the sum of both.
func (p pair) beyond(m *summary, grown growth) growth {
	var own, other amounts
	for _, part := range p.parts {
		other = other.plus(part.ledger.in(grown.currency))
	}
	own = p.otel.ledger.in(grown.currency)
	others := p.parts
	if m != p.otel {
		own, other = other, own
		others = []*summary{p.otel}
	}
	for i, n := range grown.amounts {
		if other[i] > 0 {
			grown.amounts[i] = min(n, max(own[i]-other[i], 0))
		}
	}
	if grown.amounts[2] == 0 || slices.ContainsFunc(others, (*summary).hasCost) { // else this cost also covers the other half's tokens
		grown.priced = min(grown.priced, grown.amounts[0]+grown.amounts[1])
	}
	return grown
}

// hasCost reports whether the session has a cost in any currency.
func (m *summary) hasCost() bool { return m.ledger != nil && m.ledger.amounts[2] > 0 }

// spend returns what an event adds to the fleet's usage totals, given that it has increased m's
// usage by grown. If the same work is reported both by the adapter and by OpenTelemetry, it omits
// what the other side has reported, and books the rest under the adapter session's project, person
// and agent. An OpenTelemetry session with no adapter session yet remembers the entry, so that it
// can be reassigned later.
func spend(all map[string]*summary, m *summary, model string, grown growth, day usage.Day) usage.Entry {
	p, named := pairOf(all, m), m
	if len(p.parts) > 0 {
		grown = p.beyond(m, grown)
	}
	if len(p.parts) > 0 && m == p.otel {
		named = p.parts[len(p.parts)-1]
		m.ledger.unpaired = nil
	}
	e := usage.Entry{
		Day:     day,
		Names:   named.names(model, grown.currency),
		Amounts: usage.Amounts{Input: grown.amounts[0], Output: grown.amounts[1], Priced: grown.priced, Cost: grown.amounts[2]},
	}
	if len(p.parts) == 0 && m.origin.reports {
		m.ledger.noteUnpaired(e)
	}
	return e
}

// spendingOf builds the record that the usage totals take for an event. Besides the amounts in e,
// it has the event's time, and what the totals need to recognize an event that was already counted
// through an earlier, since dropped, summary of the same session.
func spendingOf(m *summary, ev *aep.Event, grown growth, e usage.Entry) usage.Spending {
	s := usage.Spending{
		Names:      e.Names,
		Amounts:    e.Amounts,
		Session:    usage.SessionKey(m.name),
		Position:   PositionOf(ev),
		Renumbered: m.origin.CountsByID(),
		EndsRun:    endsRun(ev),
		Reported:   grown.reported.inTotals(),
		Before:     grown.before.inTotals().Version(),
		After:      m.ledger.amounts.inTotals().Version(),
	}
	if happened, ok := ev.Time(); ok {
		s.Millis = happened.UnixMilli()
	}
	if key, ok := runKey(ev); ok {
		s.Run = key
	}
	return s
}

func (a amounts) inTotals() usage.Amounts {
	return usage.Amounts{Input: a[0], Output: a[1], Cost: a[2]}
}

func (m *summary) names(model, currency string) usage.Names {
	return usage.Names{usage.Project: m.project, usage.Person: m.person, usage.Agent: m.agent, usage.Model: model, usage.Currency: currency}
}

func (l *ledger) noteUnpaired(e usage.Entry) {
	for i, held := range l.unpaired {
		if held.Day == e.Day && held.Names == e.Names {
			l.unpaired[i].Amounts = held.Plus(e.Amounts)
			return
		}
	}
	if len(l.unpaired) < maxUnpaired && e.Amounts != (usage.Amounts{}) {
		for i, name := range e.Names {
			e.Names[i] = usage.KeptName(name)
		}
		l.unpaired = append(l.unpaired, e)
	}
}

// adopt handles the first event of m, a session published by the adapter. An OpenTelemetry session
// for the same work may already have added usage to the totals. If so, adopt returns the moves that
// reassign that usage to m's project, person and agent, and the OpenTelemetry session, which it has
// changed. Only the first event may do this, so that a replay of the log makes the moves at the
// same event, and the totals can tell whether they have already applied them.
func adopt(all map[string]*summary, m *summary) (moves []usage.Move, otel *summary) {
	if m.origin.reports {
		return nil, nil
	}
	p := pairOf(all, m)
	if len(p.parts) != 1 || p.otel.ledger == nil || p.otel.ledger.unpaired == nil {
		return nil, nil
	}
	for _, e := range p.otel.ledger.unpaired {
		moves = append(moves, usage.Move{Entry: e, To: m.names(e.Names[usage.Model], e.Names[usage.Currency])})
	}
	p.otel.ledger.unpaired = nil
	return moves, p.otel
}

// OTelSessionsOf returns the names that the OpenTelemetry session paired with an adapter's
// session can have. For ID.2 those are ID.2.otel and ID.otel.
func OTelSessionsOf(session string) []string {
	if aep.OnlyReports(session) {
		return nil
	}
	id, _ := pairing.Split(session)
	return slices.Compact([]string{pairing.OTelSession(session), pairing.OTelSession(id)})
}

// noteAdoptedLocked must be called when a session published by the adapter is deleted. When that
// session began, it took over the usage that an OpenTelemetry session had reported for the same
// work. But the OpenTelemetry summary may still list that usage as not taken over: the summary may
// have been saved earlier, or another relay may have erased the deleted session's events before
// this one read them. This clears the list, or the next session with the deleted one's name would
// take over the same usage again.
func (t *Table) noteAdoptedLocked(session string, marker Place) {
	for _, name := range OTelSessionsOf(session) {
		otel := t.byName[name]
		if otel == nil || otel.ledger == nil || otel.ledger.unpaired == nil {
			continue
		}
		if otel.written.Compare(marker) < 0 {
			otel.ledger.unpaired = nil
			t.changedLocked(otel)
		}
	}
}
