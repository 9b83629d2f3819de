package upstream

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"time"

	"github.com/sluice-relay/sluice/internal/client"
	"github.com/sluice-relay/sluice/internal/firehose/state"
	"github.com/sluice-relay/sluice/internal/lib/limit"
)

// host is an upstream host's row and runtime state.
type host struct {
	// Immutable after construction.
	m    *Manager
	name string
	kick chan struct{} // interrupts the back-off

	listed bool // in Config.Upstreams; immutable after Start

	counts    counts
	skips     limit.Log // lines about skipped frames
	tolerated limit.Log // lines about invalid frames that are not skipped
	inactive  limit.Log // lines about inactive accounts
	otherHost limit.Log // lines about the accounts of other hosts
	gaps      limit.Log // lines about gaps

	// Atomic.
	connected  atomic.Bool
	refused    atomic.Bool // it has answered FutureCursor since its last frame
	mayDiscard atomic.Bool // see allowDiscard

	// Owned by the runner, once there is one.
	followed bool // it has been connected, perhaps in an earlier run

	// Written under the Manager's writing and mu, read under either.
	row state.Host // as stored, unless unsaved is set

	// Guarded by the Manager's mu.
	unsaved       bool    // the row has changed since it was stored
	running       bool    // runner has not been told to stop
	runner        *runner // the newest goroutine; nil if there was none
	lastSeq       int64   // current value; row has the stored one
	accounts      int64   // current value; row has the stored one
	moved         bool    // lastSeq or accounts changed since the last snapshot
	failuresInRow int     // since the last connection that worked
	lastError     string  // of the last failure
}

// runner is one goroutine of a host. Its successor waits for it to exit.
type runner struct {
	cancel context.CancelFunc
	done   chan struct{}
}

func newHost(m *Manager, row state.Host) *host {
	h := &host{
		m: m, name: row.Hostname, kick: make(chan struct{}, 1),
		row: row, lastSeq: row.LastSeq, accounts: row.AccountCount,
		skips:     limit.Log{Count: 10, Interval: time.Minute},
		tolerated: limit.Log{Count: 10, Interval: time.Minute},
		gaps:      limit.Log{Count: 10, Interval: time.Minute},
		inactive:  limit.Log{Count: 10, Interval: time.Minute},
		otherHost: limit.Log{Count: 10, Interval: time.Minute},
	}
	h.refused.Store(row.Status == state.Idle)
	return h
}

// run reconnects until ctx ends or the host turns out to be a relay (F55, F56).
func (h *host) run(ctx context.Context, l, before *runner) {
	defer close(l.done)
	defer func() {
		l.cancel()
		// The next run may not know of the refusal. A failure here means that the
		// store cannot record a clean stop either, which outdates every cursor.
		if h.refused.Load() {
			_ = h.tellGap(ctx, gapFuture)
		}
	}()
	if before != nil {
		<-before.done
	}
	backoff := client.Backoff{First: firstPause}
	for failures := 0; ctx.Err() == nil; {
		mayDiscard := h.mayDiscard.Swap(false)
		result, err := h.connect(ctx)
		if ctx.Err() != nil {
			return
		}
		failures++
		if result.worked() {
			failures = 0
			backoff.Reset()
		}
		h.noteFailure(failures, err)
		reason := reasonOf(err)
		h.counts.failure(reason)
		switch {
		case reason == failFuture && mayDiscard && !result.progressed:
			h.discardCursor()
			continue
		case reason == failLoop:
			h.banAsRelay(l, err)
			return
		case failures == manyFailures:
			h.m.cfg.Log.Warn("upstream keeps failing, still trying", "host", h.name, "error", errorText(err))
		}
		backoff.Longest = h.pauseLimit(failures)
		pause := backoff.Next(client.AskedWait(err))
		h.m.cfg.Log.Info("upstream lost", "host", h.name, "reason", reason, "error", errorText(err), "failures", failures, "retry_in", pause)
		select {
		case <-h.m.cfg.Pause(pause):
		case <-h.kick:
			failures = 0
			backoff.Reset()
		case <-ctx.Done():
		}
	}
}

// pauseLimit returns the longest pause after so many failures in a row. An added
// host may be gone for good, so it is tried less often as its outage goes on (F55).
func (h *host) pauseLimit(failures int) time.Duration {
	if h.listed || failures <= manyFailures {
		return longestPause
	}
	return min(longestPause+time.Duration(failures-manyFailures)*pauseStep, rarePause)
}

// banAsRelay stops the calling runner and bans the host. The ban is stored now or
// at a later tick.
func (h *host) banAsRelay(l *runner, why error) {
	m := h.m
	m.writing.Lock()
	defer m.writing.Unlock()
	m.mu.Lock()
	if h.runner != l || !h.running { // an operator stopped it first
		m.mu.Unlock()
		return
	}
	h.running = false
	h.row.Status = state.Banned
	h.row.AutoBan = true
	h.unsaved = true
	m.mu.Unlock()
	m.cfg.Log.Warn("stopped reconnecting to upstream", "host", h.name, "status", state.Banned, "error", errorText(why))
	m.noteWrite(m.saveHostsWriting())
}

func (h *host) noteFailure(failures int, err error) {
	h.m.mu.Lock()
	defer h.m.mu.Unlock()
	h.failuresInRow, h.lastError = failures, errorText(err)
}

// errorText describes a failure. Package client calls every server "the relay",
// which an operator would take to mean this one.
func errorText(err error) string {
	return client.Clean(strings.Replace(err.Error(), "the relay ", "the host ", 1))
}

// cursor returns the cursor for the next connection, or state.NoSeq (F54).
func (h *host) cursor() int64 {
	h.m.mu.Lock()
	defer h.m.mu.Unlock()
	return h.lastSeq
}

// retryNow interrupts the back-off of a running host, at an operator's request.
func (h *host) retryNow() {
	if h.connected.Load() {
		return
	}
	h.allowDiscard()
	select {
	case h.kick <- struct{}{}:
	default:
	}
}

// storeHost changes and stores a host's row, and registers the host if it is
// new. An error leaves the row unchanged.
func (m *Manager) storeHost(h *host, change func(*state.Host)) error {
	m.writing.Lock()
	defer m.writing.Unlock()
	return m.storeHostWriting(h, change)
}

// storeHostWriting is storeHost with writing held.
func (m *Manager) storeHostWriting(h *host, change func(*state.Host)) error {
	row := h.row
	change(&row)
	row.UpdatedAt = m.cfg.Now()
	id, err := m.cfg.Store.SaveHost(row)
	if err == nil && id == 0 {
		err = errors.New("the store returned no ID for the host")
	}
	if err != nil {
		return err
	}
	row.ID = id
	m.mu.Lock()
	defer m.mu.Unlock()
	h.row, h.unsaved = row, false
	m.addLocked(h)
	return nil
}

// saveHostsWriting stores the rows that banAsRelay could not store, and those
// that the start has changed. It goes on after an error and returns the last one.
func (m *Manager) saveHostsWriting() error {
	m.mu.Lock()
	var unsaved []*host
	for _, h := range m.hosts {
		if h.unsaved {
			unsaved = append(unsaved, h)
		}
	}
	m.mu.Unlock()
	var last error
	for _, h := range unsaved {
		if err := m.storeHostWriting(h, func(*state.Host) {}); err != nil {
			last = err
		}
	}
	return last
}
