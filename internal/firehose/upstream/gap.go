package upstream

import (
	"context"
	"errors"

	"github.com/sluice-relay/sluice/internal/firehose/state"
)

// Reasons by which gaps are counted (F72).
const (
	gapOutdated = "outdated_cursor" // the host said so
	gapNoCursor = "no_cursor"       // a connection after the first had to start live
	gapFuture   = "future_cursor"   // the host may have restarted its numbering
)

// tellGap tells the consumers that frames of the host may be missing (F72). It
// tries at least once, and fails only if ctx ends (UPSTREAM-6).
func (h *host) tellGap(ctx context.Context, reason string) error {
	m := h.m
	for attempt := 0; ; attempt++ {
		err := m.cfg.Gap()
		m.notePublish(h.name, err)
		if err == nil {
			break
		}
		if !m.wait(ctx, doubled(firstRetry, longestRetry, attempt)) {
			return errors.Join(err, ctx.Err())
		}
	}
	h.counts.gap(reason)
	if unlogged, ok := h.gaps.Allow(m.cfg.Now()); ok {
		m.cfg.Log.Warn("upstream frames may be missing, so consumers get OutdatedCursor", "host", h.name, "reason", reason, "lines_left_out", unlogged)
	}
	return nil
}

// noteRefused records that the host has answered FutureCursor (F62).
func (h *host) noteRefused() {
	if !h.refused.Swap(true) {
		h.m.cfg.Log.Warn("upstream refuses the stored cursor, trying again; if it has restarted its numbering, use connect", "host", h.name)
	}
}

// allowDiscard lets the next attempt discard the cursor if the host refuses it
// once more (F74).
func (h *host) allowDiscard() {
	h.mayDiscard.Store(h.refused.Load())
}

// discardCursor makes the next connection start live, which tells the gap.
func (h *host) discardCursor() {
	h.refused.Store(false)
	h.m.mu.Lock()
	defer h.m.mu.Unlock()
	h.lastSeq, h.moved = state.NoSeq, true
}
