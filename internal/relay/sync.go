package relay

import (
	"maps"
	"os"
	"path/filepath"
	"runtime"
	"strings"

	"github.com/sluice-relay/sluice/codec/syncwire"
	"github.com/sluice-relay/sluice/internal/admin"
	"github.com/sluice-relay/sluice/internal/relay/config"
	"github.com/sluice-relay/sluice/internal/sync/syncserver"
	"github.com/sluice-relay/sluice/internal/sync/syncstore"
)

// SyncFile is the name of the sync relay's database in the data directory.
const SyncFile = syncstore.FileName

// openSync creates the sync surface and opens its store, if enabled. An
// unreadable database is a startup error, because it may hold acknowledged
// data. A missing one is created on first write.
func (r *Relay) openSync(version string) error {
	if !r.cfg.Serves(config.SurfaceSync) {
		return nil
	}
	settings := r.cfg.Sync
	settings.AdminToken = r.cfg.SyncAdminToken.Reveal()
	settings.RegistrationToken = r.cfg.SyncRegistrationToken.Reveal()
	surface := syncserver.New(settings, syncserver.Parts{Log: r.log, Version: version, SpoolDir: r.cfg.Data})
	sc := settings.StoreConfig()
	sc.Path = filepath.Join(r.cfg.Data, SyncFile)
	sc.Notify = surface.Notify
	db, err := syncstore.OpenLazily(sc, raiseMaxProcs)
	if err != nil {
		return err
	}
	r.sync, r.syncStore = surface, db
	if id := db.StoreID(); id != "" {
		stats := db.Stats()
		r.log.Info("sync store opened", "path", sc.Path, "store", id,
			"owners", stats.Owners, "bytes", stats.TotalBytes, "last_seq", stats.LastSeq)
	}
	return nil
}

// logPath implements serve.Config.LogPath. It masks any registration token, and
// the current one even where a mistyped URL has put it.
func (r *Relay) logPath(path string) string {
	if token := r.cfg.SyncRegistrationToken; token.IsSet() {
		path = strings.ReplaceAll(path, token.Reveal(), syncwire.MaskedToken)
	}
	return syncwire.MaskRegistration(path)
}

// storeProcessors is added to GOMAXPROCS once there is a store. Its writer and
// a reader run for milliseconds at a time, so a runnable loop would wait for
// the Go scheduler's 10 ms slice. With spare processors the kernel schedules
// them instead.
const storeProcessors = 2

// raiseMaxProcs raises GOMAXPROCS for work beside the loops, unless the
// environment sets it. A relay without such work does not call it.
func raiseMaxProcs() {
	if os.Getenv("GOMAXPROCS") == "" {
		runtime.GOMAXPROCS(max(runtime.GOMAXPROCS(0), runtime.NumCPU()+storeProcessors))
	}
}

// syncReady returns why the sync store cannot be written, or nil.
func (r *Relay) syncReady() error {
	if r.syncStore == nil {
		return nil
	}
	return r.syncStore.Ready()
}

// closeSync closes the store, if there is one. Requests are over by then.
func (r *Relay) closeSync() error {
	if r.syncStore == nil {
		return nil
	}
	return r.syncStore.Close()
}

// syncStats returns nil if the surface is off.
func (r *Relay) syncStats() *admin.SyncStats {
	if r.sync == nil {
		return nil
	}
	c, st := r.sync.Counters(), r.syncStore.Stats()
	// Alerts need a series before the first failure to see it as an increase.
	refused := map[string]int64{syncwire.Internal.String(): 0, syncwire.RelayFull.String(): 0, syncwire.Busy.String(): 0}
	maps.Copy(refused, c.Refused)
	return &admin.SyncStats{
		Requests: c.Requests, Pages: c.Pages, Refused: refused,
		Waiting: c.Waiting, SpoolBytes: c.SpoolBytes, LentBytes: c.LentBytes,
		Pushes: st.Pushes, Duplicates: st.Duplicates, Events: st.Events, EventBytes: st.EventBytes,
		Blobs: st.Blobs, BlobBytes: st.BlobBytes, DeletedBlobs: st.DeletedBlobs, DeletedBlobBytes: st.DeletedBlobBytes,
		Commits: st.Groups, CommitRequests: st.Requests, CommitTime: st.CommitTime, LongestCommit: st.MaxCommit,
		CompactedEvents: st.CompactedEvents, CompactedBytes: st.CompactedBytes,
		Slices: st.Slices, Checkpoints: st.Checkpoints,
		QueuedWrites: st.QueueCount, QueuedBytes: st.QueueBytes, WALBytes: st.WALBytes,
		StoredBytes: st.TotalBytes, Owners: st.Owners, LastSeq: st.LastSeq,
	}
}
