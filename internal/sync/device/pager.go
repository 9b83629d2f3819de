package device

import (
	"context"
	"strconv"
	"sync/atomic"
	"time"
)

// maxEarlyBytes bounds a page that is requested early (DEVICE-6).
const maxEarlyBytes = 2 << 20

// pager requests the pages of one pull (R4274). Each page names the cursor of the
// next, which would cost a round trip per page. But a relay numbers the events of
// a large push without gaps, so after a full page without gaps the pager requests
// the next few early, at the cursors that they should have.
//
// Nothing relies on that guess: an early page is used only if the page before it
// ends at exactly its cursor. One goroutine uses a pager, and ends with drop.
type pager struct {
	r        *remote
	limit    int           // of events in a page
	unpulled *atomic.Int64 // see link
	early    []*earlyPage  // in the order of their cursors
	missed   bool          // an early page was of no use, so there are no more
}

// earlyPage is a request that runs on a goroutine of its own.
type earlyPage struct {
	after  string
	beside int // requests in transit when it began, itself included
	cancel context.CancelFunc
	ended  chan struct{}

	// Set before ended is closed. The page is empty after an error.
	page page
	took time.Duration
}

// pull returns the page after a cursor, as remote.pull does.
func (g *pager) pull(ctx context.Context, after string) (page, error) {
	if len(g.early) > 0 {
		if e := g.early[0]; e.after == after {
			<-e.ended
			if len(e.page.events) > 0 {
				g.early[0] = nil
				g.early = g.early[1:]
				g.plan(ctx, after, e.page, g.r.downloads.batches(e.beside, e.took))
				return e.page, nil
			}
		}
		g.missed = true
		g.drop()
	}
	began := time.Now()
	p, err := g.r.pull(ctx, after, g.limit)
	if err == nil {
		g.plan(ctx, after, p, g.r.downloads.batches(1, time.Since(began)))
	}
	return p, err
}

// plan takes the page after a cursor, and keeps up to depth of those that follow
// in transit.
func (g *pager) plan(ctx context.Context, after string, p page, depth int) {
	unpulled := g.unpulled.Add(-int64(len(p.events)))
	if g.missed || depth == 1 || g.r.cautious.Load() > 0 || !g.predicts(after, p) {
		return
	}
	next, _ := strconv.ParseInt(p.next, 10, 64)
	for n := len(g.early); n < depth && int64(n*g.limit) < unpulled; n++ {
		g.request(ctx, strconv.FormatInt(next+int64(n*g.limit), 10))
	}
}

// predicts reports whether a page is full, small, and numbered without gaps.
func (g *pager) predicts(after string, p page) bool {
	from, err := strconv.ParseInt(after, 10, 64)
	gapless := err == nil && p.next == strconv.FormatInt(from+int64(g.limit), 10)
	return gapless && len(p.events) == g.limit && totalBytes(p.events) <= maxEarlyBytes*3/4
}

func (g *pager) request(ctx context.Context, after string) {
	ctx, cancel := context.WithCancel(ctx)
	e := &earlyPage{after: after, beside: len(g.early) + 1, cancel: cancel, ended: make(chan struct{})}
	g.early = append(g.early, e)
	go func() {
		defer close(e.ended)
		defer cancel()
		began := time.Now()
		q := request{path: "/v1/events", query: g.r.owner(), timeout: shortTime, maxBytes: maxEarlyBytes}
		if p, _, err := g.r.page(ctx, q, after, g.limit); err == nil {
			e.page = p
		}
		e.took = time.Since(began)
	}()
}

// drop ends the early requests.
func (g *pager) drop() {
	for _, e := range g.early {
		e.cancel()
		<-e.ended
	}
	g.early = nil
}
