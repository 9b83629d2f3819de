package device

import (
	"bytes"
	"context"
	"errors"

	"github.com/sluice-relay/sluice/codec/synccrypt"
	"github.com/sluice-relay/sluice/internal/sync/device/devicestore"
)

const (
	// maxPushBytes bounds a push. A larger envelope is sent alone.
	maxPushBytes = 4 << 20
	// sealRun is how many intents are sealed in a transaction.
	sealRun = 1000
	// maxStuck is how many individually rejected events a push skips before it
	// gives up.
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

// pushing is the state of one call of push.
type pushing struct {
	count, bytes int            // of the next batch
	limit        int            // of events in any batch
	stuck        map[string]int // sizes of the individually rejected events, by id
	stuckBytes   int
	refusal      error // why the last of them was rejected
}

// newPushing applies the relay's learned limits.
func (l *link) newPushing() pushing {
	s := pushing{count: l.d.o.PushEvents, bytes: maxPushBytes, stuck: map[string]int{}}
	if l.d.o.Now().Before(l.learned.until) {
		s.count, s.bytes = min(s.count, l.learned.count), min(s.bytes, l.learned.bytes)
	}
	s.limit = s.count
	return s
}

// push sends everything that the relay is owed (D31). It skips individually
// rejected events, and returns the last such rejection.
func (l *link) push(ctx context.Context) error {
	if err := l.scrub(ctx); err != nil {
		return err
	}
	s := l.newPushing()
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
		skipped, window := len(s.stuck), r.pushLimit(s.bytes)
		if skipped > 0 {
			window = s.stuckBytes + maxPushBytes // reach the next event, however large
		}
		owed, err := l.d.store.Owed(l.relay, s.count+skipped, int64(window))
		if err != nil {
			return local(err)
		}
		if ok, err := l.release(ctx, r, owed); err != nil {
			return err
		} else if !ok {
			continue
		}
		ids, envelopes, err := l.batch(r, owed, &s)
		if err != nil {
			return local(err)
		}
		if len(ids) == 0 && len(s.stuck) > skipped {
			continue // other events may follow the skipped one
		}
		if len(ids) == 0 {
			return s.refusal
		}
		if err := r.push(ctx, envelopes); err != nil {
			if !l.smaller(err, &s, ids, envelopes) {
				return err
			}
			continue
		}
		if err := l.d.store.Acknowledge(l.relay, rel.Generation, ids); err != nil {
			return local(err)
		}
		l.report.Pushed += int64(len(ids))
		l.tell("push", l.report.Pushed, l.report.Pushed+rel.Owed-int64(len(ids)))
	}
}

// batch returns the envelopes of the next request. It seals events that have no
// envelope, or one from before a concurrent re-key.
func (l *link) batch(r *remote, owed []devicestore.Pending, s *pushing) (ids []string, envelopes [][]byte, err error) {
	mine := []byte(`"ownerId":"` + r.id.OwnerID + `"`)
	size := 0
	for _, p := range owed {
		if _, stuck := s.stuck[p.ID]; stuck {
			continue
		}
		e := p.Envelope
		if e == nil || !bytes.Contains(e, mine) {
			e, err = l.d.seal(r.id, p.Row())
			if errors.Is(err, synccrypt.ErrTooLarge) && len(s.stuck) < maxStuck {
				// Another program wrote a row that is too large for us to seal.
				s.skip(p.ID, len(p.Data), local(err))
				continue
			}
			if err != nil {
				return nil, nil, err
			}
		}
		if size += len(e); len(ids) > 0 && (size > r.pushLimit(s.bytes) || len(ids) == s.count) {
			break
		}
		ids, envelopes = append(ids, p.ID), append(envelopes, e)
	}
	return ids, envelopes, nil
}

// skip excludes an event from the rest of this push.
func (s *pushing) skip(id string, size int, reason error) {
	s.stuck[id] = size
	s.stuckBytes += size
	s.refusal = reason
}

// smaller shrinks the next batch if its size or one of its events caused err.
// It reports whether to retry at once.
func (l *link) smaller(err error, s *pushing, ids []string, envelopes [][]byte) bool {
	if interrupted(err) {
		return len(ids) > 1 // the remote has lowered pushBytes (D42)
	}
	r, ok := errors.AsType[*Refusal](err)
	if !ok {
		return false
	}
	size := 0
	for _, e := range envelopes {
		size += len(e)
	}
	switch r.Code {
	case "too_many_events", "body_too_large":
		if len(ids) == 1 {
			return false
		}
		s.count, s.bytes = len(ids)/2, max(size/2, 1)
		s.limit = s.count
		l.learned = limits{s.count, s.bytes, l.d.o.Now().Add(limitsFor)}
		return true
	case "event_too_large", "bad_envelope":
		if len(ids) > 1 {
			s.count = len(ids) / 2
			return true
		}
		s.refusal = err
		if len(s.stuck) == maxStuck {
			return false
		}
		s.skip(ids[0], size, err)
		s.count = s.limit
		return true
	}
	return false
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
		case isRefusal && f.Code == "too_many_streams" && limit > 1:
			limit /= 2
		default:
			return err
		}
	}
	return nil
}
