package device

import (
	"cmp"
	"context"
	"errors"

	"github.com/sluice-relay/sluice/internal/sync/device/devicestore"
)

const (
	// maxPushBytes bounds a push, and all that are in transit together. A larger
	// envelope is sent alone.
	maxPushBytes = 4 << 20
	// sealRun is how many intents are sealed in a transaction.
	sealRun = 1000
	// maxStuck is how many refused events or files an error names. After so many, a
	// push tries only smaller events, and a relay without room gets no more files.
	maxStuck = 4
	// maxCompact is how many streams a request names (MAX_STREAMS_PER_COMPACT).
	maxCompact = 1000
)

// sealAll turns pending intents into envelopes (D30), and returns how many. It
// needs no relay.
func (d *Device) sealAll() (sealed int, err error) {
	for {
		n, err := d.sealSome()
		sealed += n
		if err != nil || n < sealRun {
			return sealed, err
		}
	}
}

// sealSome is sealAll for the oldest sealRun intents.
func (d *Device) sealSome() (sealed int, err error) {
	id, err := d.identity()
	if err != nil {
		return 0, local(err)
	}
	sealed, err = d.store.Seal(id.OwnerID, sealRun, func(row devicestore.Row) ([]byte, error) {
		return d.seal(id, row)
	})
	if errors.Is(err, devicestore.ErrOwnerChanged) {
		return sealed, nil // another process has just re-keyed: batch seals what it sends
	}
	return sealed, local(err)
}

// push sends everything that is queued for the relay (D31). Deletions go first, in
// requests of their own, because they may make room for the rest (D44). Refused
// events are skipped, and the error names them (D45).
func (l *link) push(ctx context.Context) error {
	if err := l.scrub(ctx); err != nil {
		return err
	}
	if _, err := l.d.store.DropOutdated(l.relay, devicestore.ByDeletion); err != nil {
		return local(err)
	}
	before := l.report.Pushed
	if err := l.pushPass(ctx, l.newPushing(devicestore.Selection{Deletions: true})); err != nil {
		return err
	}
	if l.report.Pushed > before { // a refused file may fit now
		if err := l.d.pauseBlobs(l.relay, nil); err != nil {
			return local(err)
		}
	}
	rest := l.newPushing(devicestore.Selection{}) // includes the deletions that found no room
	if err := l.pushPass(ctx, rest); err != nil || rest.skipped == 0 {
		return err
	}
	rel, err := l.d.store.Relay(l.relay)
	return errors.Join(rest.refused.err(rel.Unsent, "events"), local(err))
}

// pushPass sends or skips each event that s selects.
func (l *link) pushPass(ctx context.Context, s *pushing) error {
	for {
		moved, err := l.pushNext(ctx, s)
		switch {
		case err != nil, moved:
		case len(s.inFlight) == 0:
			return nil
		default:
			err = l.awaitPush(s)
		}
		if err != nil {
			_, storeErr := l.awaitAllPushes(s)
			return cmp.Or(storeErr, err)
		}
	}
}

// pushNext starts the next batch. moved is false if there is none, or if it must
// wait for a push in transit.
func (l *link) pushNext(ctx context.Context, s *pushing) (moved bool, err error) {
	seal := l.d.sealAll
	if l.explicit {
		seal = l.d.sealSome // the rest while this batch is in transit
	}
	if sealed, err := seal(); err != nil {
		return false, err
	} else if sealed > 0 {
		l.sealed()
	}
	rel, r, err := l.open()
	if err != nil {
		return false, err
	}
	from := s.Selection
	if len(s.inFlight) > 0 {
		last := s.last
		if !s.hasRoom(r, totalBytes(last.envelopes)) { // the next is probably as large
			return false, nil
		}
		from.After = last.events[len(last.events)-1].ID
	}
	count, bytes := s.window(r)
	queued, err := l.d.store.Unsent(l.relay, from, count, bytes)
	if err != nil || len(queued) == 0 {
		return false, local(err)
	}
	if ok, err := l.release(ctx, r, queued); err != nil || !ok {
		return true, err
	}
	events, envelopes, err := l.batch(r, queued, s)
	switch {
	case err != nil:
		return false, local(err)
	case len(events) > 0:
		return s.start(ctx, &pushRequest{rel: rel, r: r, events: events, envelopes: envelopes}), nil
	case len(s.inFlight) > 0:
		return false, nil
	}
	s.passed(queued[len(queued)-1].ID) // all were skipped
	return true, nil
}

// compact deletes the streams of purged rows at the relay (D36).
func (l *link) compact(ctx context.Context) error {
	for {
		_, r, err := l.open()
		if err != nil {
			return err
		}
		streams, err := l.d.store.Purges(l.relay, maxCompact)
		if err != nil || len(streams) == 0 {
			return local(err)
		}
		if err := purgeStreams(ctx, r, streams); err != nil {
			return err
		}
		if err := l.d.store.Purged(l.relay, streams); err != nil {
			return local(err)
		}
		l.tell("compact", int64(len(streams)), 0)
	}
}

// purgeStreams deletes streams at a relay, in parts if it refuses so many. An
// owner that it does not know has none.
func purgeStreams(ctx context.Context, r *remote, streams []string) error {
	for limit := len(streams); len(streams) > 0; limit = min(limit, len(streams)) {
		err := r.compact(ctx, streams[:limit])
		switch f, isRefusal := errors.AsType[*Refusal](err); {
		case err == nil, isRefusal && f.Code == "unknown_owner":
			streams = streams[limit:]
		case isRefusal && (f.Code == "too_many_streams" || f.bodyTooLarge()) && limit > 1:
			limit /= 2
		default:
			return err
		}
	}
	return nil
}
