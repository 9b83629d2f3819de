package relay

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"github.com/sluice-relay/sluice/internal/admin"
	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/history/cluster"
	"github.com/sluice-relay/sluice/internal/aep/history/historystore"
)

// flushTime is how long a shutdown waits for events that are not stored yet.
const flushTime = 2 * time.Second

var errRestoring = errors.New("reading the history back")

// historyParts is the durable log of the aep surface.
type historyParts struct {
	journal *history.Journal
	log     history.Log
	store   *historystore.Log // the log of a single relay, otherwise nil
	cluster *cluster.Log      // the log of a cluster, otherwise nil
}

// restore opens the durable log, if there is one, and reads it back into the
// buffers (R804). After an error the caller calls closeHistory.
func (r *Relay) restore(ctx context.Context) error {
	if !r.cfg.History.Enabled() {
		return nil
	}
	raiseMaxProcs() // after the loops are made, whose number follows GOMAXPROCS
	h, err := r.openLog(ctx)
	if err != nil {
		return err
	}
	h.journal = history.New(history.Config{Log: h.log, Logger: r.log})
	r.surface.UseJournal(h.journal)
	r.history.Store(h)
	began := time.Now()
	if err := h.journal.Start(ctx, r.surface.Sink()); err != nil {
		return fmt.Errorf("read the history back: %w", err)
	}
	sessions, events, _ := r.surface.Buffered()
	state := h.journal.State()
	r.log.Info("history read back", "events", events, "sessions", sessions, "took", time.Since(began).Round(time.Millisecond),
		"boot", state.Boot, "max_bytes", state.MaxBytes, "max_age", state.MaxAge)
	r.warnOfSmallBuffers(state.MaxBytes)
	return nil
}

func (r *Relay) openLog(ctx context.Context) (*historyParts, error) {
	if r.cfg.Cluster.Enabled() {
		return r.joinCluster(ctx)
	}
	c, path := r.cfg.History, filepath.Join(r.cfg.Data, historystore.FileName)
	store, err := historystore.Open(historystore.Config{Path: path, MaxBytes: c.MaxBytes, MaxAge: c.MaxAge, NoSync: !c.Sync, Logger: r.log})
	if err != nil {
		return nil, err
	}
	r.log.Info("history opened", "path", path, "sync", c.Sync)
	return &historyParts{log: store, store: store}, nil
}

// typicalEventBytes turns a limit in events into an estimate in bytes.
const typicalEventBytes = 600

// warnOfSmallBuffers warns if the log keeps events that cannot be replayed,
// because replay is served from memory (R804).
func (r *Relay) warnOfSmallBuffers(historyBytes int64) {
	c := &r.cfg
	fleets, bytes := r.access.bufferBound()
	events := float64(fleets) * float64(c.BufferEvents) * float64(c.MaxSessions)
	var raise string
	switch counters := r.surface.Counters(); {
	case bytes > 0 && bytes < historyBytes, counters.EventsTrimmed > 0:
		raise = fmt.Sprintf("AEP_BUFFER_BYTES (%d)", c.BufferBytes)
	case counters.SessionsEvicted > 0:
		raise = fmt.Sprintf("AEP_MAX_SESSIONS (%d)", c.MaxSessions)
	case events*typicalEventBytes < float64(historyBytes):
		raise = fmt.Sprintf("AEP_BUFFER (%d) or AEP_MAX_SESSIONS (%d)", c.BufferEvents, c.MaxSessions)
	default:
		return
	}
	if c.AccessFile != "" {
		raise += " or the fleets' limits in the access file"
	}
	r.log.Warn("the replay buffers hold less than the history, so its oldest events cannot be replayed: raise "+raise+
		", or lower SLUICE_HISTORY", "history_bytes", historyBytes)
}

// historyReady returns why the relay's memory does not follow the log, or nil.
func (r *Relay) historyReady() error {
	switch h := r.history.Load(); {
	case !r.cfg.History.Enabled():
		return nil
	case h == nil && r.cfg.Cluster.Enabled():
		return errJoining
	case h == nil, !r.listening.Load(), h.journal.Stats().Restoring:
		return errRestoring
	case h.cluster != nil:
		return h.cluster.Ready() // R814
	}
	return nil
}

// historyStoreReady returns why history.db cannot be written, or nil.
func (r *Relay) historyStoreReady() error {
	if h := r.history.Load(); h != nil && h.store != nil {
		return h.store.Failure()
	}
	return nil
}

// historyFailed returns a channel that is closed if the log cannot be followed
// any further. It is nil without a log.
func (r *Relay) historyFailed() <-chan struct{} {
	if h := r.history.Load(); h != nil {
		return h.journal.Done()
	}
	return nil
}

// closeHistory stores what is waiting and closes the log. The loops must not
// have stopped, because the journal reports to them.
func (r *Relay) closeHistory() error {
	h := r.history.Load()
	if h == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), flushTime)
	defer cancel()
	if err := h.journal.Close(ctx); err != nil {
		r.log.Warn("some unacknowledged events may not be in the history", "error", err)
	}
	return h.log.Close()
}

// historyStats returns nil without a log.
func (r *Relay) historyStats() *admin.HistoryStats {
	h := r.history.Load()
	if h == nil {
		return nil
	}
	return &admin.HistoryStats{Stats: h.journal.Stats(), State: h.journal.State()}
}
