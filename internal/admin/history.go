package admin

import (
	"fmt"
	"net/http"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/sluice-relay/sluice/internal/aep/history"
)

// HistoryStats is a snapshot of the durable log.
type HistoryStats struct {
	history.Stats
	history.State
}

// ClusterStats is one node's view of its cluster.
type ClusterStats struct {
	Nodes   []Node
	Silence time.Duration // since this node's heartbeat last came back
}

// Node is a relay of the cluster that is alive.
type Node struct {
	ID, Host, Version string
	LastBeat          time.Time
	Reached           uint64 // its position in the log at that heartbeat
	Self              bool
}

var historyScalars = []scalar[HistoryStats]{
	{"sluice_history_batches_total", "Batches that this relay appended to the history.", isCounter, func(s *HistoryStats) float64 { return float64(s.Batches) }},
	{"sluice_history_records_total", "Events and deletion markers in those batches.", isCounter, func(s *HistoryStats) float64 { return float64(s.Records) }},
	{"sluice_history_append_errors_total", "Failed attempts to append a batch. Expect some during a failover.", isCounter, func(s *HistoryStats) float64 { return float64(s.AppendErrors) }},
	{"sluice_history_timeouts_total", "Requests that waited 12 s for the history and got 503.", isCounter, func(s *HistoryStats) float64 { return float64(s.Timeouts) }},
	{"sluice_history_refused_total", "Appends turned away because the memory for waiting events was used up.", isCounter, func(s *HistoryStats) float64 { return float64(s.Refused) }},
	{"sluice_history_resets_total", "Times that the relay ended its streams and read the history back, because it had missed events or the log was replaced.", isCounter, func(s *HistoryStats) float64 { return float64(s.Resets) }},
	{"sluice_history_damaged_batches_total", "Unreadable batches that were skipped. Their events are lost.", isCounter, func(s *HistoryStats) float64 { return float64(s.Damaged) }},

	{"sluice_history_position", "Number of the last log entry that this relay has applied. Comparable between nodes.", isGauge, func(s *HistoryStats) float64 { return float64(s.Applied) }},
	{"sluice_history_waiting_bytes", "Bytes of events waiting to be appended.", isGauge, func(s *HistoryStats) float64 { return float64(s.WaitingBytes) }},
	{"sluice_history_stalled_seconds", "How long the current append has been waiting.", isGauge, func(s *HistoryStats) float64 { return s.StalledFor.Seconds() }},
	{"sluice_history_limit_bytes", "Size limit of the history: SLUICE_HISTORY, or in a cluster that of the stream.", isGauge, func(s *HistoryStats) float64 { return float64(s.MaxBytes) }},
	{"sluice_history_limit_seconds", "Age limit of the history: SLUICE_HISTORY_AGE, or in a cluster that of the stream.", isGauge, func(s *HistoryStats) float64 { return s.MaxAge.Seconds() }},
}

var clusterScalars = []scalar[ClusterStats]{
	{"sluice_cluster_nodes", "Nodes that this node sees alive, including itself. The admin listener lists them at /nodes.", isGauge, func(s *ClusterStats) float64 { return float64(len(s.Nodes)) }},
	{"sluice_cluster_silence_seconds", "Time since this node's heartbeat last came back from NATS. At 6 s it refuses commands, at 12 s it is unready.", isGauge, func(s *ClusterStats) float64 { return s.Silence.Seconds() }},
}

// nodes serves the list of the cluster's nodes.
func (s *Server) nodes(w http.ResponseWriter, r *http.Request) {
	switch snap, err := s.snapshot(r.Context(), "nodes"); {
	case err != nil:
		writeText(w, http.StatusServiceUnavailable, "no snapshot: "+err.Error()+"\n")
	case snap.Cluster == nil:
		writeText(w, http.StatusOK, "This relay has not joined a cluster (SLUICE_CLUSTER).\n")
	default:
		writeText(w, http.StatusOK, nodesText(snap.Cluster.Nodes))
	}
}

func nodesText(nodes []Node) string {
	var b strings.Builder
	tw := tabwriter.NewWriter(&b, 0, 0, 2, ' ', 0)
	fmt.Fprintln(tw, "NODE\tVERSION\tPOSITION\tHEARTBEAT\tHOST")
	for _, n := range nodes {
		id := clean(n.ID, maxNameBytes)
		if n.Self {
			id += " (this node)"
		}
		fmt.Fprintf(tw, "%s\t%s\t%d\t%s\t%s\n", id, clean(n.Version, maxNameBytes), n.Reached,
			n.LastBeat.UTC().Format(time.RFC3339), clean(n.Host, maxNameBytes))
	}
	_ = tw.Flush() // a Builder does not fail
	return b.String()
}
