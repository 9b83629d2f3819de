package device

import (
	"context"
	"hash/maphash"
	"net/http"
	"time"

	"github.com/sluice-relay/sluice/internal/client"
	"github.com/sluice-relay/sluice/internal/sync/device/devicestore"
)

const (
	// idlePages bounds consecutive pages without new events. With default limits,
	// a relay needs about 180 to repeat a full quota, of which the seen set holds
	// 50,000 events.
	idlePages = 256
	// maxCursors bounds the cursors that a loopGuard remembers.
	maxCursors = 1 << 16
	// staleFirst and staleLongest are the pauses while another process pulls
	// from the same relay and is faster.
	staleFirst, staleLongest = 20 * time.Millisecond, time.Second
)

var cursorSeed = maphash.MakeSeed()

// loopGuard stops a drain that makes no progress (DEVICE-4). The zero value is
// ready.
type loopGuard struct {
	had        map[uint64]struct{} // hashes of cursors
	generation int64               // the relay generation that had belongs to
	idle       int                 // pages without anything new
}

func (g *loopGuard) reset() { *g = loopGuard{} }

// step records a page's cursors, and fails if next was visited before.
func (g *loopGuard) step(after, next string) error {
	if g.had == nil || len(g.had) > maxCursors {
		g.had = map[uint64]struct{}{} // idle catches longer cycles
	}
	g.had[maphash.String(cursorSeed, after)] = struct{}{}
	hash := maphash.String(cursorSeed, next)
	if _, again := g.had[hash]; again {
		return &fault{reasonBadCursor, "it repeats an earlier cursor"}
	}
	g.had[hash] = struct{}{}
	return nil
}

// count fails after idlePages consecutive pages without new events.
func (g *loopGuard) count(a devicestore.Applied) error {
	if a.New > 0 || a.Rows > 0 || a.Deferred > 0 {
		g.idle = 0
		return nil
	}
	g.idle++
	if g.idle < idlePages {
		return nil
	}
	g.idle = 0
	return &fault{reasonNoProgress, "too many pages contain no new events"}
}

// fetched is a decrypted page, or the error of its request.
type fetched struct {
	after, next string
	count       int
	now         time.Time // when it was opened
	events      []devicestore.Event
	refused     []devicestore.Refusal
	damaged     []devicestore.Damage
	err         error
}

func (l *link) openPage(r *remote, after string, p page) fetched {
	f := fetched{after: after, next: p.next, count: len(p.events), now: l.d.o.Now()}
	f.events, f.refused = l.d.openPage(r.id, p, f.now)
	if len(f.refused) > 0 {
		f.damaged = l.d.damageIn(r.id, after, p, f.now)
	}
	return f
}

// fetch pulls and decrypts the next page while the caller applies the previous
// one. It stops at an empty page, an error, or the end of ctx.
func (l *link) fetch(ctx context.Context, r *remote, after string, out chan<- fetched) {
	defer close(out)
	pages := pager{r: r, limit: l.d.o.PullEvents, unpulled: l.unpulled}
	defer pages.drop()
	for {
		p, err := pages.pull(ctx, after)
		f := fetched{after: after, err: err}
		if err == nil {
			f = l.openPage(r, after, p)
		}
		select {
		case out <- f:
		case <-ctx.Done():
			return
		}
		if err != nil || f.count == 0 {
			return
		}
		after = f.next
	}
}

// apply applies one page (DEVICE-2). A Stale result means that another process
// moved the cursor first, possibly into the middle of this page, so the guard
// forgets its cursors. It also starts over when the relay's generation changes.
func (l *link) apply(rel devicestore.Relay, f fetched) (devicestore.Applied, error) {
	if l.guard.generation != rel.Generation {
		l.guard = loopGuard{generation: rel.Generation}
	}
	if err := l.guard.step(f.after, f.next); err != nil {
		return devicestore.Applied{}, err
	}
	a, err := l.d.store.ApplyPage(l.relay, devicestore.Page{
		After: f.after, Next: f.next, Generation: rel.Generation, Events: f.events, Refused: f.refused, Damaged: f.damaged,
	}, f.now) // the time by which events were classified as future
	if a.Stale {
		l.guard.had = nil
	}
	if err != nil || a.Stale {
		return a, local(err)
	}
	if a.Copied {
		l.d.warnCopied()
	}
	if a.Rows > 0 {
		l.d.warnOfLostEdits()
	}
	l.d.warnOfLostUnsent(a.Lost)
	l.report.Pulled += int64(f.count)
	l.report.Rows += int64(a.Rows)
	l.report.Deferred += int64(a.Deferred)
	l.report.Refused += int64(len(f.refused))
	l.tell("pull", l.report.Pulled, l.expected)
	return a, l.guard.count(a)
}

// pages pulls from a relay's cursor to the end and applies what comes. end is
// false when another process has moved the cursor. Its fetching goroutine has
// ended when it returns.
func (l *link) pages(ctx context.Context, rel devicestore.Relay, r *remote) (end bool, err error) {
	ctx, cancel := context.WithCancel(ctx)
	out := make(chan fetched)
	go l.fetch(ctx, r, rel.Cursor, out)
	defer func() {
		cancel()
		for range out { //nolint:revive // until the goroutine has ended
		}
	}()
	for f := range out {
		if f.err != nil || f.count == 0 {
			return f.err == nil, f.err
		}
		if a, err := l.apply(rel, f); err != nil || a.Stale {
			return false, err
		}
	}
	return false, ctx.Err()
}

// drain pulls to the end (D32), and then checks that the acknowledged events came
// back. again counts those that did not and must be pushed again. If the relay has
// lost the owner, every row is queued for it and the drain restarts (D35).
func (l *link) drain(ctx context.Context) (again int, err error) {
	l.guard.had, l.unknown = nil, false
	mark, err := l.d.store.BeginDrain(l.relay)
	if err != nil {
		return 0, local(err)
	}
	pause := staleFirst
	for {
		rel, r, err := l.open()
		if err != nil {
			return 0, err
		}
		if err := l.learn(ctx, rel, r); err != nil {
			return 0, err
		}
		end, err := l.pages(ctx, rel, r)
		if f, ok := refused(err, http.StatusNotFound); ok {
			forgot, err := l.lost(ctx, rel, r, f)
			if err != nil || !forgot {
				l.unknown = err == nil
				return 0, err
			}
			continue
		}
		if err != nil {
			return 0, err
		}
		if end {
			return l.finishDrain(ctx, rel.Generation, mark)
		}
		// Each retry means that another process made progress, and its drain is
		// finite (DEVICE-4).
		if err := client.Pause(ctx, pause); err != nil {
			return 0, err
		}
		pause = min(2*pause, staleLongest)
	}
}

// finishDrain retries damaged pages and then ends the drain, in this order
// because they may hold events that this device pushed.
func (l *link) finishDrain(ctx context.Context, generation, mark int64) (again int, err error) {
	rel, r, err := l.open()
	if err != nil || rel.Generation != generation {
		return 0, err
	}
	withheld, err := l.retryDamaged(ctx, rel, r)
	if err != nil {
		return withheld, err
	}
	again, err = l.endDrain(rel, mark)
	return withheld + again, err
}

// endDrain queues the events again that were acknowledged up to mark but not
// pulled.
func (l *link) endDrain(rel devicestore.Relay, mark int64) (again int, err error) {
	again, withheld, err := l.d.store.EndDrain(l.relay, rel.Generation, mark)
	if err != nil {
		return 0, local(err)
	}
	if again > 0 || withheld > 0 {
		l.d.o.Log.Warn("the relay does not return events that it acknowledged", "relay", l.url, "again", again, "withheld", withheld)
	}
	return again, nil
}
