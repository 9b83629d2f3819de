package derived_test

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"
)

// This file is the oracle of the model in model_test.go: a naive fold of the log.
// It shares no code with the relay, and knows nothing of checkpoints or of memory.

// miscount is a way in which the relay counts wrongly without saying so.
type miscount string

const (
	exportAfterDeletion miscount = "what OpenTelemetry resends to a deleted session counts again (R2316)"
	pairAcrossDeletion  miscount = "a deleted half of a pair no longer covers what the other half reports (R2302)"
	lostHalf            miscount = "a pair's lost summary miscounts as a deleted one does"
	partsAfterTheEnd    miscount = "a run's parts that arrive after the session's end are not matched with its total (R1106)"
)

// acceptedMiscounts has all that the model lets pass.
var acceptedMiscounts = []miscount{exportAfterDeletion, pairAcrossDeletion, lostHalf, partsAfterTheEnd}

func isAccepted(m miscount) bool { return slices.Contains(acceptedMiscounts, m) }

func (s spending) plus(o spending) spending {
	return spending{s.input + o.input, s.output + o.output, s.cost + o.cost}
}

func (s spending) minus(o spending) spending {
	return spending{s.input - o.input, s.output - o.output, s.cost - o.cost}
}

// atLeast returns the larger of each number.
func (s spending) atLeast(o spending) spending {
	return spending{max(s.input, o.input), max(s.output, o.output), max(s.cost, o.cost)}
}

// atMost returns the smaller of each number.
func (s spending) atMost(o spending) spending {
	return spending{min(s.input, o.input), min(s.output, o.output), min(s.cost, o.cost)}
}

// foldedSession is what a session's events say.
type foldedSession struct {
	run           string
	questions     []*modelEvent // the open ones
	hasRun, ended bool
	used          spending
}

// foldSession takes distinct events in any order.
func foldSession(events []*modelEvent) (s foldedSession) {
	inOrder := slices.SortedFunc(slices.Values(events), func(a, b *modelEvent) int { return cmp.Compare(a.Seq, b.Seq) })
	parts, totals := map[string]spending{}, map[string]spending{}
	for _, e := range inOrder {
		switch e.Type {
		case "run.started":
			s.run = e.Run
		case "run.finished":
			s.run = ""
			s.hasRun = true
			s.questions = slices.DeleteFunc(s.questions, func(q *modelEvent) bool { return q.Run == e.Run })
		case "attention.requested":
			s.questions = append(s.questions, e)
		case "attention.answered":
			s.questions = slices.DeleteFunc(s.questions, func(q *modelEvent) bool { return q.ID == e.Subject })
		case "session.ended":
			s = foldedSession{ended: true}
		}
		if e.Type == "run.finished" {
			totals[e.Run] = e.used
			parts[e.Run] = parts[e.Run].plus(spending{})
		} else {
			parts[e.Run] = parts[e.Run].plus(e.used)
		}
	}
	for run, sum := range parts {
		s.used = s.used.plus(sum.atLeast(totals[run]))
	}
	return s
}

// modelRow is what the log decides of a session's row.
type modelRow struct {
	state, run   string
	events, open int
	used         spending
}

func rowOfEvents(session string, events []*modelEvent) modelRow {
	s := foldSession(events)
	row := modelRow{run: s.run, events: len(events), open: len(s.questions), used: s.used}
	switch {
	case isOTelSession(session): // the clock decides its state
	case s.ended:
		row.state = "ended"
	case row.open > 0:
		row.state = "waiting"
	case s.hasRun && s.run == "":
		row.state = "idle"
	default:
		row.state = "active"
	}
	return row
}

// sessionEvents has the distinct events of each of a job's sessions.
type sessionEvents map[string][]*modelEvent

// add reports whether the event is new.
func (all sessionEvents) add(e *modelEvent) bool {
	if slices.Contains(all[e.Session], e) {
		return false
	}
	all[e.Session] = append(all[e.Session], e)
	return true
}

// isPart reports whether a session is one of the adapter's half of a pair.
func isPart(session string) bool { return !isOTelSession(session) && !strings.HasSuffix(session, ".1") }

func (all sessionEvents) hasPart() bool {
	return slices.ContainsFunc(slices.Collect(maps.Keys(all)), isPart)
}

// used counts a pair with the larger of each number.
func (all sessionEvents) used() spending {
	var parts, otel, apart spending
	for session, events := range all {
		switch used := foldSession(events).used; {
		case isPart(session):
			parts = parts.plus(used)
		case isOTelSession(session):
			otel = used
		default:
			apart = used
		}
	}
	return parts.atLeast(otel).plus(apart)
}

// foldRows returns the rows of a job's sessions.
func foldRows(log []logRecord) map[string]modelRow {
	held := sessionEvents{}
	for _, r := range log {
		if r.event == nil {
			delete(held, r.session)
		} else {
			held.add(r.event)
		}
	}
	rows := map[string]modelRow{}
	for session, events := range held {
		rows[session] = rowOfEvents(session, events)
	}
	return rows
}

// totalKey names one of a job's totals.
type totalKey struct{ day, agent string }

type jobTotals map[totalKey]spending

func (totals jobTotals) add(key totalKey, more spending) {
	totals[key] = totals[key].plus(more)
	if totals[key] == (spending{}) {
		delete(totals, key)
	}
}

// dayOf returns the day on which an event's usage counts.
func dayOf(r logRecord, zone *time.Location) string {
	at := r.event.time
	if at.After(r.stored) || r.stored.Sub(at) > 7*24*time.Hour {
		at = r.stored
	}
	return at.In(zone).Format(time.DateOnly)
}

// foldTotals returns a job's totals. An event adds what the job's usage grows by, but nothing
// that its agent has reported before, even if the session was deleted since.
func foldTotals(log []logRecord, zone *time.Location) jobTotals {
	totals, held := jobTotals{}, sessionEvents{}
	reported := map[*modelAgent][]*modelEvent{}
	unpaired := jobTotals{} // what the OpenTelemetry session has counted under its own name
	for _, r := range log {
		e := r.event
		if e == nil {
			if isAccepted(pairAcrossDeletion) {
				delete(held, r.session)
			}
			if isOTelSession(r.session) {
				clear(unpaired)
			}
			continue
		}
		jobBefore, agentBefore := held.used(), foldSession(reported[e.agent]).used
		held.add(e)
		if !slices.Contains(reported[e.agent], e) {
			reported[e.agent] = append(reported[e.agent], e)
		}
		grown := held.used().minus(jobBefore)
		if !isOTelSession(r.session) || !isAccepted(exportAfterDeletion) {
			grown = grown.atMost(foldSession(reported[e.agent]).used.minus(agentBefore))
		}
		key := totalKey{dayOf(r, zone), adapterName}
		if isOTelSession(r.session) && !held.hasPart() {
			key.agent = otelName
			unpaired.add(key, grown)
		}
		totals.add(key, grown)
		if isPart(r.session) {
			for key, used := range unpaired {
				totals.add(key, spending{}.minus(used))
				totals.add(totalKey{key.day, adapterName}, used)
			}
			clear(unpaired)
		}
	}
	return totals
}
