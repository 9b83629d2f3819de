package doctor

import (
	"context"
	"fmt"
)

const needsMetrics = "it needs the admin listener's metrics, see --admin"

// checkEvictions warns if the session cap evicts sessions that are still in use.
// Evicting finished sessions is normal.
func (d *doctor) checkEvictions(context.Context) finding {
	evicted, counted := d.metrics["sluice_sessions_evicted_total"]
	switch {
	case d.metrics == nil:
		return skip(needsMetrics)
	case !counted:
		return skip("this relay does not count evictions")
	}
	seen := fmt.Sprintf("%.0f of %.0f sessions (AEP_MAX_SESSIONS); since the start, evicted: %.0f",
		d.metrics["sluice_sessions"], d.metrics["sluice_sessions_limit"], evicted)
	if returned := d.metrics["sluice_sessions_returned_total"]; returned > 0 {
		return warn(fmt.Sprintf("%s, of these still in use: %.0f", seen, returned),
			"their earlier events are missing from replay: raise AEP_MAX_SESSIONS above the number of sessions that are active at once")
	}
	return ok("%s", seen)
}

// checkEvents warns of dropped events, which emitters rarely report.
func (d *doctor) checkEvents(context.Context) finding {
	if d.metrics == nil {
		return skip(needsMetrics)
	}
	refused, conflicts := d.metrics["sluice_refused_events_total"], d.metrics["sluice_event_id_conflicts_total"]
	seen := fmt.Sprintf("since the start, accepted: %.0f, unauthorized or invalid: %.0f", d.metrics["sluice_ingested_events_total"], refused)
	if conflicts > 0 {
		seen += fmt.Sprintf(", missing from replay for a reused id: %.0f", conflicts)
	}
	reruns := d.metrics["sluice_rerun_events_total"]
	if reruns > 0 {
		seen += fmt.Sprintf(", of ended sessions that ran again without a new epoch: %.0f", reruns)
	}
	if refused+conflicts+reruns > 0 {
		return warn(seen, "the relay's log names the emitters and the reasons; sluice validate checks a file of events")
	}
	return ok("%s", seen)
}
