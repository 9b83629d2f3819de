package aep

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"github.com/sluice-relay/sluice/internal/aep/derived"
	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/history/cluster"
	"github.com/sluice-relay/sluice/internal/aep/history/historystore"
	"github.com/sluice-relay/sluice/internal/aep/hub"
)

const (
	// flushTime is how long a shutdown waits for events that are not stored yet.
	flushTime = 2 * time.Second
	// leaveTime is how much longer a cluster's node has for its last heartbeat (R4735).
	leaveTime = time.Second
)

var errRestoring = errors.New("reading the history back")

// historyParts is the durable log of the aep surface.
type historyParts struct {
	journal *history.Journal
	log     history.Log
	store   *historystore.Log // the log of a single relay, otherwise nil
	cluster *cluster.Log      // the log of a cluster, otherwise nil
}

// restore opens the durable log and recovers the session buffers from it (R804).
func (r *running) restore(ctx context.Context) error {
	r.host.StoreOpened()
	h, err := r.openLog(ctx)
	if err != nil {
		return err
	}
	liveEvents, liveBytes := r.host.Events.Capacity()
	h.journal = history.New(history.Config{
		Log: h.log, Logger: r.host.Log, Readers: r.readers(), ReadsHeld: r.ReadsHeld(), Memory: r.host.Memory,
		LiveEvents: liveEvents, LiveBytes: liveBytes,
	})
	sink := r.UseJournal(h.journal)
	if h.store != nil {
		r.ShareCommits()
	}
	r.history.Store(h)
	began := time.Now()
	derived.WarnOfStoredTotals(ctx, r.Hub(), h.log)
	if err := h.journal.Start(ctx, sink); err != nil {
		return fmt.Errorf("read the history back: %w", err)
	}
	sessions, events, _ := r.Buffered()
	state := h.journal.State()
	r.host.Log.Info("history read back", "events", events, "sessions", sessions, "took", time.Since(began).Round(time.Millisecond),
		"boot", state.Boot, "max_bytes", state.MaxBytes, "max_age", state.MaxAge)
	r.LogReach(state.MaxBytes)
	return nil
}

// UnusedFile implements surface.Abandoner.
func (m *Module) UnusedFile(served bool) string {
	if served && m.Commits() {
		return ""
	}
	return historystore.FileName
}

// readers returns how many reads for consumers run at once: on half of the cores.
func (r *running) readers() int { return max(r.host.Cores/2, 1) }

func (r *running) openLog(ctx context.Context) (*historyParts, error) {
	if r.cfg.Cluster.Enabled() {
		return r.joinCluster(ctx)
	}
	c, path := r.cfg.History, filepath.Join(r.host.DataDir, historystore.FileName)
	store, err := historystore.Open(historystore.Config{
		Path: path, MaxBytes: c.MaxBytes, MaxAge: c.MaxAge, NoSync: !c.Sync, Readers: r.readers(), Logger: r.host.Log,
		Squeezed: r.noteSqueezed, OnLoss: r.host.Fail,
	})
	if err != nil {
		return nil, err
	}
	r.host.Log.Info("history opened", "path", path, "sync", c.Sync)
	return &historyParts{log: store, store: store}, nil
}

// noteSqueezed counts a trim. That of an erased fleet's rows must not bring the fleet back.
func (r *running) noteSqueezed(fleet string) {
	if h := r.Hub(); h.Find(fleet) != nil || h.ErasedAt(fleet).IsZero() {
		h.StoredFleet(fleet).NoteHeld(hub.HeldForHistory)
	}
}

// historyReady returns why the relay's memory does not follow the log, or nil.
func (r *running) historyReady() error {
	switch h := r.history.Load(); {
	case !r.cfg.History.Enabled():
		return nil
	case h == nil && r.cfg.Cluster.Enabled():
		return errJoining
	case h == nil, h.journal.Stats().Restoring:
		return errRestoring
	case r.cfg.Cluster.Enabled() && h.journal.Stats().StalledFor >= history.DefaultWait:
		return errStalled // R862; a single relay has no other node to send its clients to
	case h.cluster != nil:
		return h.cluster.Ready() // a node that cannot read its own heartbeats is cut off from the stream (R814)
	}
	return nil
}

// closeHistory stores what is waiting and closes the log. The loops must not
// have stopped, because the journal reports to them.
func (r *running) closeHistory() error {
	h := r.history.Load()
	if h == nil {
		return nil
	}
	if h.cluster != nil { // its calls wait for as long as any bytes move
		defer time.AfterFunc(flushTime+leaveTime, h.cluster.GiveUp).Stop()
	}
	ctx, cancel := context.WithTimeout(context.Background(), flushTime)
	defer cancel()
	if err := h.journal.Close(ctx); err != nil {
		r.host.Log.Warn("some unacknowledged events may not be in the history", "error", err)
	}
	return h.log.Close()
}

// watch ends the relay if the log cannot be followed any further (R810).
func (r *running) watch(j *history.Journal) {
	select {
	case <-j.Done():
		r.host.Fail(fmt.Errorf("follow the history: %w", j.Err()))
	case <-r.host.Stopped:
	}
}

// fitMemory is the hub's FitMemory, and empties the history's cache in a shortage (R3112).
func (r *running) fitMemory(short bool) (freed bool) {
	if h := r.history.Load(); h != nil && short {
		freed = h.journal.ShrinkCache()
	}
	return r.Hub().FitMemory(short) || freed
}
