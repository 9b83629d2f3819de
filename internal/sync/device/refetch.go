package device

import (
	"context"
	"errors"
	"strconv"
	"time"

	"github.com/sluice-relay/sluice/internal/client"
	"github.com/sluice-relay/sluice/internal/sync/device/devicestore"
)

// maxRetryPause is the longest pause between two requests for a damaged page.
const maxRetryPause = time.Hour

// refetch is one pass over a relay's damaged pages (D40). It never moves the
// relay's cursor. One goroutine uses it.
type refetch struct {
	*link
	rel    devicestore.Relay
	remote *remote
	idle   int // attempts in a row that brought nothing new; idlePages end the pass
}

// retryDamaged makes the retries that are due; a Sync's first call makes all.
// again is the number of withheld events that are queued for another push.
func (l *link) retryDamaged(ctx context.Context, rel devicestore.Relay, r *remote) (again int, err error) {
	all := l.explicit && !l.retried
	l.retried = true
	retries, err := l.d.store.Retries(l.relay)
	if err != nil {
		return 0, local(err)
	}
	pass, tried := refetch{link: l, rel: rel, remote: r}, false
	for _, retry := range retries {
		if pass.idle >= idlePages || (!all && l.d.remaining(retry.At) > 0) {
			continue
		}
		queued, err := pass.try(ctx, retry)
		again += queued
		tried = true
		if err != nil {
			return again, err
		}
	}
	if !tried || l.explicit { // Sync resolves once, after all relays
		return again, nil
	}
	return again, local(l.d.resolveDamaged())
}

// untilRetry returns the time until the relay's next retry, waitTime at most.
func (l *link) untilRetry(rel devicestore.Relay) (time.Duration, error) {
	left := waitTime
	if rel.Missing == 0 {
		return left, nil
	}
	retries, err := l.d.store.Retries(l.relay)
	for _, retry := range retries {
		left = min(left, l.d.remaining(retry.At))
	}
	return left, err
}

// try makes one retry. The back-off is stored first, so that a page which
// always fails does not hold up the others.
func (f *refetch) try(ctx context.Context, retry devicestore.Retry) (queued int, err error) {
	retry.At = f.d.o.Now().Add(client.Jitter(retry.Tries, min(f.d.o.Pace, maxRetryPause), maxRetryPause))
	retry.Tries++
	n, err := f.d.store.BeginRetry(retry)
	switch {
	case err != nil, retry.Count == 0, retry.Generation != f.rel.Generation:
		return int(n), local(err)
	case retry.Count == devicestore.ToEnd:
		return 0, f.toEnd(ctx, retry)
	}
	f.idle++
	return 0, f.span(ctx, retry)
}

// span reads a page again, in as many parts as the relay makes of it now.
func (f *refetch) span(ctx context.Context, retry devicestore.Retry) error {
	read := devicestore.Span{After: retry.After, Next: retry.After}
	var found []devicestore.Damage
	var g loopGuard
	// A relay only ever removes events between two cursors, so the same number
	// of events covers the page even if its last cursor no longer occurs.
	for read.Count < retry.Count && !reached(read.Next, retry.Next) {
		got, err := f.page(ctx, &g, read.Next, min(retry.Count-read.Count, f.d.o.PullEvents))
		if err != nil {
			return err
		}
		if got.count == 0 {
			break
		}
		read.Next, read.Count = got.next, read.Count+got.count
		found = append(found, got.damaged...)
	}
	_, err := f.d.store.EndRetry(retry, read, found)
	return local(err)
}

// toEnd reads everything again up to the relay's cursor, and stores its
// progress after each page.
func (f *refetch) toEnd(ctx context.Context, retry devicestore.Retry) error {
	var g loopGuard
	for ; f.idle < idlePages; f.idle++ {
		got, err := f.page(ctx, &g, retry.After, f.d.o.PullEvents)
		if err != nil {
			return err
		}
		if got.count == 0 || reached(got.next, f.rel.Cursor) {
			got.next = ""
		}
		more, err := f.d.store.EndRetry(retry, devicestore.Span{Next: got.next}, got.damaged)
		if err != nil || !more {
			return local(err)
		}
		retry.After = got.next
	}
	return nil
}

// page fetches one page and applies its intact events.
func (f *refetch) page(ctx context.Context, g *loopGuard, after string, limit int) (fetched, error) {
	p, err := f.remote.pull(ctx, after, limit)
	if err != nil || len(p.events) == 0 {
		return fetched{}, err
	}
	if err := g.step(after, p.next); err != nil {
		return fetched{}, err
	}
	got := f.openPage(f.remote, after, p)
	a, err := f.d.store.ApplyPage(f.relay, devicestore.Page{Again: true, Generation: f.rel.Generation, Events: got.events}, got.now)
	if a.Copied {
		f.d.warnCopied()
	}
	f.d.warnOfLostUnsent(a.Lost)
	f.report.Rows += int64(a.Rows)
	f.report.Deferred += int64(a.Deferred)
	if a.New > 0 {
		f.idle = 0
	}
	return got, local(err)
}

// reached reports whether a cursor is known to be at or beyond another.
func reached(cursor, end string) bool {
	a, errA := strconv.ParseUint(cursor, 10, 64)
	b, errB := strconv.ParseUint(end, 10, 64)
	return cursor == end || (errors.Join(errA, errB) == nil && a > b)
}
