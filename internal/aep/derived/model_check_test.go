package derived_test

import (
	"maps"
	"slices"
	"time"
)

func (m *stateModel) check(r *modelRelay) {
	zone := pickFrom(m.random, modelZones)
	for _, fleet := range modelFleets {
		rows := r.rows(fleet)
		totals, completeSince := r.totals(fleet, zone)
		if completeSince.After(m.began) && !m.hasLost {
			m.t.Fatalf("without a loss, the totals of %s on %s are complete since %v", fleet, r.name, completeSince)
		}
		for _, j := range m.jobs {
			if j.fleet == fleet && len(j.log) > 0 {
				m.checkRows(r, j, rows)
				m.checkTotals(r, j, zone, totals[j.name], completeSince)
				delete(totals, j.name)
			}
		}
		if len(rows) > 0 || len(totals) > 0 {
			m.t.Fatalf("%s on %s has too much: rows %+v, totals %+v", fleet, r.name, rows, totals)
		}
	}
}

// checkRows removes a job's rows from those that a relay lists.
func (m *stateModel) checkRows(r *modelRelay, j *job, rows map[string]listedRow) {
	for session, want := range foldRows(j.log) {
		got, listed := rows[session]
		delete(rows, session)
		if !listed || got.incomplete {
			j.lostSummary = true
		}
		switch {
		case !listed && j.exposed: // it may have lost all
		case !listed:
			m.t.Fatalf("%s has no row for %s/%s", r.name, j.fleet, session)
		case got.incomplete && !m.hasLost:
			m.t.Fatalf("without a loss, %s/%s is incomplete on %s", j.fleet, session, r.name)
		case !got.incomplete && got.modelRow != want:
			m.t.Fatalf("the row of %s/%s on %s:\n got %+v\nwant %+v", j.fleet, session, r.name, got.modelRow, want)
		}
	}
}

func (m *stateModel) checkTotals(r *modelRelay, j *job, zone *time.Location, got jobTotals, completeSince time.Time) {
	want := foldTotals(j.log, zone)
	saysIncomplete := !completeSince.Before(j.log[0].stored)
	hasOTelSession := slices.ContainsFunc(j.log, func(r logRecord) bool { return isOTelSession(r.session) })
	isExcused := saysIncomplete || (hasOTelSession && j.lostSummary && isAccepted(lostHalf))
	if maps.Equal(got, want) || (j.exposed && isExcused) {
		return
	}
	m.t.Fatalf("the totals of %s/%s on %s, in %v, complete since %v:\n got %+v\nwant %+v", j.fleet, j.name, r.name, zone, completeSince, got, want)
}
