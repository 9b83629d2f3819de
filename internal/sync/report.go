package sync

import (
	"context"
	"fmt"
	"time"

	"github.com/sluice-relay/sluice/codec/syncwire"
	"github.com/sluice-relay/sluice/internal/surface"
	"github.com/sluice-relay/sluice/internal/surface/adminapi"
	"github.com/sluice-relay/sluice/internal/surface/report"
	"github.com/sluice-relay/sluice/internal/sync/syncserver"
	"github.com/sluice-relay/sluice/internal/sync/syncstore"
)

const actionCompact = "compact" // has no target

// Off implements surface.Dormant.
func (*Module) Off(*surface.Host) report.Source {
	return report.Source{Actions: map[string]report.Action{actionCompact: report.Refuse("The sync surface is off (SLUICE_SURFACES).")}}
}

// Report implements surface.Surface.
func (r *running) Report() report.Source {
	return report.Source{
		Metrics: r.metrics, Sample: r.sample,
		Tables:  []report.Table{{Head: ownerTable, Fill: r.fillOwners, Slow: true}},
		Actions: map[string]report.Action{actionCompact: r.compact},
	}
}

func (r *running) metrics(m *report.Metrics) {
	c, st := r.Counters(), r.store.Stats()
	for _, alerted := range []syncwire.Code{syncwire.Internal, syncwire.RelayFull, syncwire.Busy} {
		c.Refused[alerted.String()] += 0
	}
	Metrics(m, c, st)
	m.Commits(name, st.Groups, st.CommitTime)
}

// Metrics adds the surface's own metrics.
func Metrics(m *report.Metrics, c syncserver.Counters, st syncstore.Stats) {
	m.Reasons("sluice_sync_refused_total", "Requests refused, by error code: for example busy (the disk or the writer is behind), relay_full or internal (a disk error).", c.Refused)
	m.Counter("sluice_sync_requests_total", "Requests on the sync relay's paths.", c.Requests)
	m.Counter("sluice_sync_pages_total", "Pages of events sent to devices.", c.Pages)
	m.Counter("sluice_sync_pushes_total", "Pushes stored.", st.Pushes)
	m.Counter("sluice_sync_events_total", "New events stored.", st.Events)
	m.Counter("sluice_sync_event_bytes_total", "Bytes of new events stored.", st.EventBytes)
	m.Counter("sluice_sync_duplicates_total", "Pushed events that were already stored. Expect many while devices repair a restored relay.", st.Duplicates)
	m.Counter("sluice_sync_blobs_total", "Chunks of blobs stored.", st.Blobs)
	m.Counter("sluice_sync_blob_bytes_total", "Bytes of chunks stored.", st.BlobBytes)
	m.Counter("sluice_sync_deleted_blobs_total", "Chunks deleted by devices.", st.DeletedBlobs)
	m.Counter("sluice_sync_deleted_blob_bytes_total", "Bytes of chunks deleted by devices.", st.DeletedBlobBytes)
	m.Counter("sluice_sync_commits_total", "Database commits.", st.Groups)
	m.Counter("sluice_sync_commit_requests_total", "Write requests committed. Several can share a commit.", st.Requests)
	m.Counter("sluice_sync_commit_seconds_total", "Time spent in commits.", st.CommitTime)
	m.Gauge("sluice_sync_commit_longest_seconds", "Longest commit since the start.", st.MaxCommit)
	m.Counter("sluice_sync_compacted_events_total", "Events deleted by compaction.", st.CompactedEvents)
	m.Counter("sluice_sync_compacted_bytes_total", "Bytes freed by compaction.", st.CompactedBytes)
	m.Counter("sluice_sync_slices_total", "Transactions that compacted streams or deleted the data of closed owners.", st.Slices)
	m.Counter("sluice_sync_checkpoints_total", "Checkpoints of the write-ahead log.", st.Checkpoints)

	m.Gauge("sluice_sync_waiting_devices", "Devices in a long poll. At 20,000, further ones get 429.", c.Waiting)
	m.Gauge("sluice_sync_spool_bytes", "Bytes of push bodies in temporary files.", c.SpoolBytes)
	m.Gauge("sluice_sync_lent_bytes", "Bytes of large responses that clients have not read yet. At 256 MiB, other readers get 503.", c.LentBytes)
	m.Gauge("sluice_sync_queued_writes", "Write requests waiting for a commit.", st.QueueCount)
	m.Gauge("sluice_sync_queued_bytes", "Bytes waiting for a commit.", st.QueueBytes)
	m.Gauge("sluice_sync_wal_bytes", "Size of the write-ahead log. Above 128 MiB, a reader such as a backup is blocking checkpoints.", st.WALBytes)
	m.Gauge("sluice_sync_stored_bytes", "Bytes stored for all owners, limited by MAX_TOTAL_BYTES.", st.TotalBytes)
	m.Gauge("sluice_sync_owners", "Owners, including closed ones, limited by MAX_OWNERS.", st.Owners)
	m.Gauge("sluice_sync_last_seq", "Newest sequence number issued.", st.LastSeq)
}

func (r *running) sample(s *report.Sampler, _ *report.Load) {
	c, load := r.Counters(), r.store.TakeLoad()
	s.Rate(report.PlotEvents, name, name, int64(load.Events))
	s.Rate(report.PlotDeliveries, name, "sync pages", c.Pages)
	s.Put(report.PlotConns, name, "sync long polls", float64(c.Waiting), 0)
	used, limit := r.LentBytes()
	s.Holder(report.PlotMemory, name, "unsent sync answers", used, limit)
	s.Store(name, report.StoreLoad(load))
}

var ownerTable = adminapi.Table{
	ID: "owners", Surface: name, Title: "Sync owners", Note: "Largest first.",
	Columns: []adminapi.Column{
		{ID: "owner", Label: "Owner", Unit: adminapi.Text},
		{ID: "bytes", Label: "Size", Unit: adminapi.Bytes},
		{ID: "events", Label: "Events", Unit: adminapi.Count},
		{ID: "blobs", Label: "Blobs", Unit: adminapi.Count},
		{ID: "state", Label: "State", Unit: adminapi.Text},
		{ID: "created", Label: "Created", Unit: adminapi.Time},
	},
	Actions: []adminapi.Action{{
		Name: actionCompact, Label: "Compact", Confirm: "Compact the sync store? Superseded events are deleted permanently.",
	}},
}

func (r *running) fillOwners(_ context.Context, t *adminapi.Table, _ string) error {
	owners, err := r.store.LargestOwners(report.TopRows)
	for _, o := range owners {
		status := "open"
		if o.ClosedAt != "" {
			status = "closed"
		}
		created, _ := time.Parse(time.RFC3339, o.CreatedAt) // an imported row may have none
		t.Rows = append(t.Rows, adminapi.Row{Key: o.ID, Cells: []any{report.TextCell(o.ID), o.Bytes, o.Events, o.Blobs, status, report.TimeCell(created)}})
	}
	t.Total = max(len(t.Rows), int(r.store.Stats().Owners))
	return err
}

// compact compacts all owners, or joins a run in progress (S47). The run
// outlasts ctx.
func (r *running) compact(ctx context.Context, _ string) (string, error) {
	var freed syncstore.Reclaimed
	done := make(chan error, 1)
	r.store.CompactAllAsync(func(result syncstore.Reclaimed, err error) {
		if err != nil {
			r.log.Warn("could not compact the sync store", "error", err)
		} else {
			r.log.Info("sync store compacted", "events", result.DeletedEvents, "bytes", result.ReclaimedBytes)
		}
		freed = result
		done <- err
	})
	select {
	case err := <-done:
		if err != nil {
			return "", err
		}
		return fmt.Sprintf("Compacted the sync store. Events deleted: %d, bytes freed: %d.", freed.DeletedEvents, freed.ReclaimedBytes), nil
	case <-ctx.Done():
		return "The sync store is still being compacted. The log will show the result.", nil
	}
}
