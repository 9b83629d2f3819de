package device

import (
	"context"
	"errors"
	"time"

	"github.com/sluice-relay/sluice/internal/sync/device/devicestore"
)

// chunksFirst is how long events wait for chunk uploads, so that chunks usually
// arrive before their manifest. A longer upload continues in the background.
const chunksFirst = 2 * time.Second

// pusher is the goroutine that pushes events to a relay. It runs at most one
// more to upload chunks.
type pusher struct {
	f *follower
	*relaySignals
	link       *link
	delivering chan error // result of the running upload; nil if there is none
	blobs      time.Time  // earliest next upload
	failed     devicestore.Backoff
}

func (p *pusher) run(ctx context.Context) {
	failure := errorLog{what: "cannot push", relay: p.link.url}
	for {
		d, err := p.once(ctx, p.urgent.Swap(false))
		if err != nil && ctx.Err() == nil {
			failure.say(p.f.d.o.Log, time.Now(), err)
		}
		if !rest(ctx, p.push, d) {
			return
		}
	}
}

// once pushes pending work, unless a back-off applies and urgent is false. It
// returns how long to rest.
func (p *pusher) once(ctx context.Context, urgent bool) (time.Duration, error) {
	l, d := p.link, p.f.d
	rel, err := d.store.Relay(l.relay)
	if errors.Is(err, devicestore.ErrNoRelay) || (err == nil && rel.Closed) {
		return untilPoked, nil
	}
	if err != nil {
		return d.o.Pace, err
	}
	if rel.Unsent == 0 && rel.Blobs == 0 {
		if some, err := l.needsCleanUp(); err != nil || !some {
			return untilPoked, err
		}
	}
	if left := d.remaining(rel.Push.Until); left > 0 && !urgent {
		return left, nil
	}
	blobErr := p.deliver(ctx, urgent)
	before := l.report.Pushed
	err = l.settle(ctx, true, l.push(ctx))
	if l.report.Pushed > before {
		p.soon.Store(true) // the relay knows the owner now
		poke(p.pull)
	}
	if err == nil && blobErr == nil && p.delivering == nil {
		err = l.settle(ctx, true, l.cleanUp(ctx, rel.Cursor != ""))
	}
	return p.pause(err, blobErr), errors.Join(err, blobErr)
}

// deliver uploads blobs, with its own back-off. It waits up to chunksFirst; a
// longer upload pokes the pusher when it ends.
func (p *pusher) deliver(ctx context.Context, urgent bool) error {
	d := p.f.d
	select {
	case err := <-p.delivering: // nil blocks
		if err := p.delivered(err); err != nil {
			return err
		}
	default:
	}
	rel, err := d.store.Relay(p.link.relay)
	if err != nil || rel.Blobs == 0 || p.delivering != nil || (!urgent && d.remaining(p.blobs) > 0) {
		return local(err)
	}
	ended := make(chan error, 1)
	late := make(chan struct{})
	carrier := d.newLink(rel, false, nil)
	p.delivering = ended
	p.f.group.Go(func() {
		ended <- carrier.blobs(ctx, urgent)
		if carrier.report.Rows > 0 {
			poke(p.f.came) // verifyUploads has pulled
		}
		select {
		case <-late:
			poke(p.push)
		default: // the pusher is still waiting, and a poke would start another upload
		}
	})
	patience := time.NewTimer(chunksFirst)
	defer patience.Stop()
	select {
	case err := <-ended:
		return p.delivered(err)
	case <-patience.C:
	case <-ctx.Done():
	}
	close(late)
	select {
	case err := <-ended: // it ended before late was closed
		return p.delivered(err)
	default:
		return nil
	}
}

// delivered records the result of an upload.
func (p *pusher) delivered(err error) error {
	d := p.f.d
	p.delivering = nil
	if err == nil {
		p.failed, p.blobs = devicestore.Backoff{}, time.Time{}
		return nil
	}
	p.failed = d.backoffAfter(err, p.failed)
	p.blobs = p.failed.Until
	return err
}

// pause returns how long the pusher rests after an attempt.
func (p *pusher) pause(err, blobErr error) time.Duration {
	d := p.f.d
	rel, loadErr := d.store.Relay(p.link.relay)
	switch {
	case loadErr != nil:
		return d.o.Pace
	case err != nil:
		return max(d.o.Pace, d.remaining(rel.Push.Until))
	case p.delivering != nil:
		return untilPoked
	case blobErr != nil || rel.Blobs > 0:
		return max(d.o.Pace, d.remaining(p.blobs), d.remaining(d.blobBackoff(rel.ID).Until))
	}
	return untilPoked // new work has left a poke
}

func (l *link) needsCleanUp() (bool, error) {
	streams, err := l.d.store.Purges(l.relay, 1)
	if err != nil || len(streams) > 0 {
		return err == nil, err
	}
	if list, err := l.d.store.Scrubs(l.relay, 1); err != nil || len(list) > 0 {
		return err == nil, err
	}
	owners, err := l.d.store.OldOwners(l.relay)
	return len(owners) > 0, err
}
