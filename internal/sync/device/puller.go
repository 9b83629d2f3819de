package device

import (
	"context"
	"errors"
	"net/http"
	"time"

	"github.com/sluice-relay/sluice/internal/sync/device/devicestore"
)

const (
	// checkEvery is the interval between checks of a healthy relay's account and
	// features.
	checkEvery = 5 * time.Minute
	// endEvery is how long an acknowledged event may stay unseen before a full
	// drain looks for it.
	endEvery = time.Minute
	// manyEvents is the size of a long poll's page at which to switch to a drain,
	// which overlaps fetching and applying.
	manyEvents = 100
	// An empty long poll that returns within quickAnswer means that the relay does
	// not wait.
	quickAnswer = time.Second
)

// puller is the goroutine that pulls from a relay.
type puller struct {
	f *follower
	*relaySignals
	link       *link
	incomplete errorLog // about missing events

	// These times are monotonic and are not stored.
	waits   bool      // the relay supports long polls (S52)
	noWait  bool      // a long poll got 404; the next drain finds out why
	plain   bool      // the next pull is a plain drain
	verify  bool      // the next drain is followed by verifyUploads
	checkAt time.Time // of the next check
	pollAt  time.Time // earliest next pull, unless soon is set
	endedAt time.Time // of the last drain that came to the end
}

func (p *puller) run(ctx context.Context) {
	failure := errorLog{what: "cannot pull", relay: p.link.url}
	p.incomplete = errorLog{what: "not in sync", relay: p.link.url}
	for {
		d, err := p.once(ctx)
		p.f.d.sumUpLostUnsent()
		if err != nil && ctx.Err() == nil {
			failure.say(p.f.d.o.Log, time.Now(), err)
		}
		if (d != 0 && !rest(ctx, p.pull, d)) || ctx.Err() != nil {
			return
		}
	}
}

// once makes one pull, or waits for an event, unless there is a back-off. It
// returns how long to rest.
func (p *puller) once(ctx context.Context) (time.Duration, error) {
	l, d := p.link, p.f.d
	rel, err := d.store.Relay(l.relay)
	if errors.Is(err, devicestore.ErrNoRelay) || (err == nil && rel.Closed) {
		return untilPoked, nil
	}
	if err != nil {
		return d.o.Pace, err
	}
	if left := d.remaining(rel.Pull.Until); left > 0 {
		p.checkAt = time.Time{} // check again after the back-off
		return left, nil
	}
	now := time.Now()
	if left := p.pollAt.Sub(now); left > 0 && !p.soon.Swap(false) {
		return min(left, d.o.Pace), nil
	}
	if !now.Before(p.checkAt) {
		s, err := l.check(ctx)
		if err = l.settleIf(ctx, err); err != nil {
			return p.after(err)
		}
		p.waits = s.waits
		p.noWait = false
		p.plain = true
		p.verify = true
		p.checkAt = now.Add(checkEvery)
	}
	retryIn, err := l.untilRetry(rel)
	if err != nil {
		return d.o.Pace, err
	}
	if retryIn == 0 || (rel.Unseen > 0 && now.Sub(p.endedAt) > endEvery) {
		p.plain = true
	}
	if rel.Missing > 0 && retryIn > 0 {
		p.incomplete.say(d.o.Log, now, ErrMissing)
	}
	if err := l.recordAccount(ctx); err != nil {
		return p.after(err)
	}
	if p.plain || !p.waits {
		return p.drain(ctx)
	}
	return p.wait(ctx, max(retryIn, 2*quickAnswer))
}

// settleIf calls settle for the pulls' back-off if err is not nil.
func (l *link) settleIf(ctx context.Context, err error) error {
	if err == nil {
		return nil
	}
	return l.settle(ctx, false, err)
}

// after returns the pause after a failure: the stored back-off, or Pace.
func (p *puller) after(err error) (time.Duration, error) {
	p.checkAt = time.Time{}
	if rel, loadErr := p.f.d.store.Relay(p.link.relay); loadErr == nil {
		if left := p.f.d.remaining(rel.Pull.Until); left > 0 {
			return left, err
		}
	}
	return p.f.d.o.Pace, err
}

// drain pulls to the end, and decides how to go on.
func (p *puller) drain(ctx context.Context) (time.Duration, error) {
	l, d := p.link, p.f.d
	before := l.report.Rows
	again, err := l.drain(ctx)
	verifies := err == nil && p.verify
	if verifies {
		p.verify = false // a failure brings the next check
		err = l.verifyUploads(ctx)
	}
	p.tell(l.report.Rows > before)
	if before == 0 && l.report.Rows > 0 { // the check cannot tell if the pusher was first
		d.checkPhrase(false)
	}
	if again > 0 || l.forgot || verifies {
		l.forgot = false
		poke(p.push)
	}
	if err = l.settle(ctx, false, err); err != nil {
		return p.after(err)
	}
	p.plain, p.endedAt = false, time.Now()
	if p.noWait && !l.unknown {
		p.waits = false // the relay knows the owner, so the 404 was for the route
	}
	p.noWait = false
	if err := l.synced(); err != nil {
		return d.o.Pace, err
	}
	d.checkPhraseOnceAllSynced()
	if p.waits && !l.unknown {
		return 0, nil
	}
	p.plain = true
	p.pollAt = time.Now().Add(d.o.Pace)
	return d.o.Pace, nil
}

// wait makes one long poll (S52).
func (p *puller) wait(ctx context.Context, timeout time.Duration) (time.Duration, error) {
	l, d := p.link, p.f.d
	mark, err := d.store.BeginDrain(l.relay)
	if err != nil {
		return d.o.Pace, err
	}
	rel, r, err := l.open()
	if err != nil {
		return d.o.Pace, err
	}
	began := time.Now()
	page, came, err := r.wait(ctx, rel.Cursor, d.o.PullEvents, timeout)
	if errors.Is(err, errGaveWay) {
		p.plain = true
		p.pollAt = time.Now().Add(d.o.Pace)
		return 0, nil
	}
	if _, missing := refused(err, http.StatusNotFound); missing {
		p.plain, p.noWait = true, true
		return 0, nil
	}
	if err != nil {
		return p.after(l.settle(ctx, false, err))
	}
	if !came || len(page.events) == 0 {
		return p.nothing(ctx, rel, mark, time.Since(began))
	}
	got := l.openPage(r, rel.Cursor, page)
	a, err := l.apply(rel, got)
	p.tell(a.Rows > 0)
	switch {
	case err != nil:
		return p.after(l.settle(ctx, false, err))
	case a.Stale:
		return staleFirst, nil // another process pulls too
	case got.count >= manyEvents:
		p.plain = true
		return 0, nil
	case a.New == 0:
		return 0, nil // no progress, so keep the failure count
	}
	if err := l.settle(ctx, false, nil); err != nil {
		return d.o.Pace, err
	}
	return 0, l.synced()
}

// nothing handles an empty long poll, which completes the drain that began at
// mark.
func (p *puller) nothing(ctx context.Context, rel devicestore.Relay, mark int64, took time.Duration) (time.Duration, error) {
	l, d := p.link, p.f.d
	again, err := l.endDrain(rel, mark)
	if err == nil {
		err = l.settle(ctx, false, nil)
	}
	if err == nil {
		err = l.synced()
	}
	if err != nil {
		return d.o.Pace, err
	}
	p.endedAt = time.Now()
	l.guard.reset()
	if again > 0 {
		poke(p.push)
	}
	if took < quickAnswer {
		p.pollAt = time.Now().Add(d.o.Pace)
		return d.o.Pace, nil
	}
	return 0, nil
}

// tell wakes watch and fetch if rows changed.
func (p *puller) tell(rows bool) {
	if rows {
		poke(p.f.rows)
		poke(p.f.came)
	}
}
