package device

import (
	"context"
	"errors"

	"github.com/sluice-relay/sluice/internal/sync/device/devicestore"
)

const (
	// maxPushBytes bounds a push. A larger envelope is sent alone.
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
	id, err := d.identity()
	if err != nil {
		return 0, local(err)
	}
	for {
		n, err := d.store.Seal(id.OwnerID, sealRun, func(row devicestore.Row) ([]byte, error) {
			return d.seal(id, row)
		})
		sealed += n
		if errors.Is(err, devicestore.ErrOwnerChanged) {
			return sealed, nil // another process has just re-keyed: batch seals what it sends
		}
		if err != nil || n < sealRun {
			return sealed, local(err)
		}
	}
}

// push sends everything that the relay is owed (D31). Deletions go first and
// apart, because they may make room for the rest (D44). Refused events are
// skipped, and the error names them (D45).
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
	return errors.Join(rest.refused.err(rel.Owed, "events"), local(err))
}

// pushPass sends or skips each event that s selects.
func (l *link) pushPass(ctx context.Context, s *pushing) error {
	for {
		if sealed, err := l.d.sealAll(); err != nil {
			return err
		} else if sealed > 0 {
			l.sealed()
		}
		rel, r, err := l.open()
		if err != nil {
			return err
		}
		count, bytes := s.window(r)
		owed, err := l.d.store.Owed(l.relay, s.Selection, count, bytes)
		if err != nil || len(owed) == 0 {
			return local(err)
		}
		if ok, err := l.release(ctx, r, owed); err != nil {
			return err
		} else if !ok {
			continue
		}
		if err := l.pushBatch(ctx, rel, r, owed, s); err != nil {
			return err
		}
	}
}

// pushBatch sends the first events of owed, and prepares s for the next batch.
func (l *link) pushBatch(ctx context.Context, rel devicestore.Relay, r *remote, owed []devicestore.Pending, s *pushing) error {
	events, envelopes, err := l.batch(r, owed, s)
	if err != nil {
		return local(err)
	}
	if len(events) == 0 { // all were skipped
		s.passed(owed[len(owed)-1].ID)
		return nil
	}
	if err := r.push(ctx, envelopes); err != nil {
		return l.narrow(err, s, events, envelopes)
	}
	ids := make([]string, len(events))
	for i := range events {
		ids[i] = events[i].ID
	}
	if err := l.d.store.Acknowledge(l.relay, rel.Generation, ids); err != nil {
		return local(err)
	}
	s.passed(ids[len(ids)-1])
	s.count = min(2*s.count, s.limit)
	l.report.Pushed += int64(len(ids))
	l.tell("push", l.report.Pushed, l.report.Pushed+rel.Owed-int64(len(ids)))
	return nil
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
