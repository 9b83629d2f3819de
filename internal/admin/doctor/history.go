package doctor

import (
	"context"
	"fmt"
	"time"

	"github.com/sluice-relay/sluice/internal/lib/units"
)

// stallSeconds is when a node starts to refuse commands (R814).
const stallSeconds = 6

const adviceHistory = "see the relay's log, and the disk of SLUICE_DATA or the NATS servers of SLUICE_CLUSTER"

// longWALBytes is twice the size to which the relay cuts the write-ahead log whenever
// no reader needs it.
const longWALBytes = 128 << 20

const adviceLongRead = "end the backup or whatever else reads history.db, or enlarge the volume: " +
	"publishers get 503 once less is free than the write-ahead log's size plus 128 MiB"

// shortReach is how many times shorter than its setting a history may be.
const shortReach = 4

const adviceReach = "raise SLUICE_HISTORY and the size of its volume, or limit the largest writer, which the log names, " +
	"with bytes_per_second; if that span is enough, lower SLUICE_HISTORY_AGE"

const adviceBytes = `set bytes_per_second, such as "100KiB", under [fleet_defaults] in SLUICE_ACCESS on every node`

const adviceOldNATS = `upgrade every server to NATS 2.14.3 or later, or 2.12.12 or a later 2.12; the log names the version, after "too old"`

const adviceSubscriptions = `give the NATS user the subjects that the log names after "NATS refuses a subscription", ` +
	"and a max_subscriptions of at least 8; the node needs no restart"

const adviceReplicas = `run the "nats stream edit" command that the log gives after "fewer replicas"; the node needs no restart`

// checkHistory says where the relay keeps events, and whether that works.
func (d *doctor) checkHistory(context.Context) finding {
	m := d.metrics
	size, durable := m["sluice_history_limit_bytes"]
	switch {
	case m == nil:
		return skip(needsMetrics)
	case !durable:
		return ok("in memory only; SLUICE_HISTORY keeps events across restarts")
	}
	seen := "on disk"
	if nodes, clustered := m["sluice_cluster_nodes"]; clustered {
		seen = fmt.Sprintf("in NATS, nodes alive: %.0f", nodes)
	}
	if size > 0 {
		seen += ", up to " + units.FormatSize(int64(size))
	}
	age := m["sluice_history_limit_seconds"]
	if age > 0 {
		seen += ", for " + units.FormatDuration(time.Duration(age)*time.Second)
	}
	reach, known := m["sluice_history_reach_seconds"]
	if known && reach < age {
		seen += ", but it has dropped events for space, and is complete only for the last " + reachText(reach)
	}
	isOutdated := m["sluice_cluster_nats_outdated"] == 1
	if isOutdated {
		seen += "; a NATS server is too old, and can deadlock or crash under the relay's reads and atomic batches"
	}
	isRefused := m["sluice_cluster_subscriptions_refused"] == 1
	if isRefused {
		seen += "; NATS refuses subscriptions of this node, so storing, delivery or commands may be slow or fail"
	}
	lacksReplicas := m["sluice_cluster_bucket_lacks_replicas"] == 1
	if lacksReplicas {
		seen += "; the bucket of kept questions or of the totals of usage has fewer replicas than the history"
	}
	if m["sluice_history_wal_full"] == 1 {
		return fail(seen+"; nothing can be stored, because a long read has used up the room for the write-ahead log", adviceLongRead)
	}
	if stalled := max(m["sluice_history_stalled_seconds"], m["sluice_cluster_silence_seconds"]); stalled >= stallSeconds {
		return fail(fmt.Sprintf("%s; nothing could be stored for %.0f s", seen, stalled), adviceHistory)
	}
	found := d.checkHistoryLosses(seen, known && reach < age/shortReach)
	if lacksReplicas {
		found = alsoWarn(found, adviceReplicas)
	}
	if isRefused {
		found = alsoWarn(found, adviceSubscriptions)
	}
	if isOutdated {
		found = alsoWarn(found, adviceOldNATS)
	}
	return found
}

// alsoWarn makes a finding a warning, and puts more advice before any that it has.
func alsoWarn(found finding, advice string) finding {
	if found.verdict != OK {
		advice += "; also " + found.advice
	}
	return warn(found.seen, advice)
}

// checkHistoryLosses adds to seen the first sign that a working history loses events, or may.
func (d *doctor) checkHistoryLosses(seen string, isShort bool) finding {
	m := d.metrics
	if wal := m["sluice_history_wal_bytes"]; wal > longWALBytes {
		return warn(seen+"; a long read has let the write-ahead log grow to "+units.RoundSize(int64(wal)), adviceLongRead)
	}
	// The operator counts on the age that she has set, but space runs out long before (R2825).
	if isShort {
		return warn(seen, adviceReach)
	}
	if damaged := m["sluice_history_damaged_batches_total"]; damaged > 0 {
		return warn(fmt.Sprintf("%s; unreadable batches: %.0f", seen, damaged), adviceHistory)
	}
	if timeouts, resets := m["sluice_history_timeouts_total"], m["sluice_history_resets_total"]; timeouts+resets > 0 {
		return warn(fmt.Sprintf("%s; since the start, requests timed out: %.0f, forced read-backs: %.0f", seen, timeouts, resets), adviceHistory)
	}
	// A full JetStream drops the oldest batches, whichever fleet has filled it (R1819).
	if fleets := m["sluice_cluster_unlimited_fleets"]; fleets > 0 {
		return warn(fmt.Sprintf("%s; fleets that can push the others out of it: %.0f", seen, fleets), adviceBytes)
	}
	return ok("%s", seen)
}

// reachText rounds a number of seconds to a unit that suits it.
func reachText(reach float64) string {
	d := max(seconds(reach), time.Second)
	for _, unit := range []time.Duration{time.Hour, time.Minute} {
		if d >= 2*unit {
			return units.FormatDuration(d.Round(unit))
		}
	}
	return units.FormatDuration(d.Round(time.Second))
}
