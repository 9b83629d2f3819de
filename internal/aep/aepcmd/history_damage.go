package aepcmd

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/sluice-relay/sluice/internal/aep/history/historystore"
)

// adviseOnDamage adds the next steps to the error of a backup that has found damage.
func adviseOnDamage(err error) error {
	if !historystore.Damaged(err) {
		return err
	}
	return fmt.Errorf(`%w. Keep your older backups. "sluice history export" saves the readable events `+
		"and reports what is lost: see docs/reference/damage.md", err)
}

// openPastDamage opens a history's file for an export, even if a relay would refuse it.
func openPastDamage(ctx context.Context, path string, report *damageReport) (*historystore.File, error) {
	f, cause := historystore.OpenFile(path)
	if cause == nil {
		if _, cause = f.State(ctx); cause == nil {
			return f, nil
		}
		_ = f.Close() // nothing was written
	}
	if !historystore.Damaged(cause) {
		return nil, cause
	}
	f, err := historystore.OpenDamaged(path)
	if err != nil {
		return nil, cause
	}
	report.damaged = true
	fmt.Fprintf(report.out, "sluice history export: the file is damaged, so events may be missing at its start or end: %v\n", cause)
	return f, nil
}

// damageReport tells the operator what an export could not read (R3011). A lost batch has
// no readable time, so the report gives those of the exported events around it.
type damageReport struct {
	out        io.Writer
	damaged    bool
	events     int   // exported
	lastMillis int64 // when the latest of them was stored
	lost       int   // batches
	unreported int   // batches lost since the latest event
}

func (r *damageReport) lostBatch() {
	r.damaged = true
	r.lost++
	r.unreported++
}

func (r *damageReport) exported(millis int64) {
	if r.unreported > 0 {
		r.reportUntil(storedAt(millis))
	}
	r.events++
	r.lastMillis = millis
}

func (r *damageReport) reportUntil(end string) {
	start := "the start"
	if r.events > 0 {
		start = storedAt(r.lastMillis)
	}
	fmt.Fprintf(r.out, "sluice history export: batches lost between %s and %s: %d\n", start, end, r.unreported)
	r.unreported = 0
}

// finish returns the sums as an error, if there was any damage.
func (r *damageReport) finish() error {
	if r.unreported > 0 {
		r.reportUntil("the end")
	}
	if !r.damaged {
		return nil
	}
	return fmt.Errorf("the export is incomplete (events saved: %d, batches lost: %d): see docs/reference/damage.md", r.events, r.lost)
}

func storedAt(millis int64) string { return time.UnixMilli(millis).UTC().Format(time.RFC3339Nano) }
