package device

import (
	"bytes"
	"errors"
	"fmt"

	"github.com/sluice-relay/sluice/codec/synccrypt"
	"github.com/sluice-relay/sluice/internal/sync/device/devicestore"
)

// skipShare bounds the requests for deletions that do not fit: see smallest.
const skipShare = 16

// pushing is one pass over the events that are queued for a relay. It narrows a
// refused batch down to the events at fault, and continues after them (D45).
type pushing struct {
	devicestore.Selection     // the events that are still to be tried
	count, bytes          int // of the next batch
	limit                 int // of events in any batch

	inFlight []*pushRequest    // the pushes in transit
	last     *pushRequest      // the last that was started
	ended    chan *pushRequest // receives each push when it ends
	depth    int               // how many pushes may be in flight at once
	failed   bool              // a push has failed

	skipped int    // events that were refused
	refused unsent // why the first of them were
	ceiling int    // events of this size or more are skipped untried; 0 for none
}

// newPushing applies the relay's learned limits.
func (l *link) newPushing(from devicestore.Selection) *pushing {
	s := &pushing{Selection: from, count: l.d.o.PushEvents, bytes: maxPushBytes, ended: make(chan *pushRequest, maxBatches)}
	if l.d.o.Now().Before(l.learned.until) {
		s.count, s.bytes = min(s.count, l.learned.count), min(s.bytes, l.learned.bytes)
	}
	s.limit = s.count
	return s
}

// window returns how many events and bytes to read for the next batch.
func (s *pushing) window(r *remote) (count int, bytes int64) {
	if s.ceiling > 0 { // most of them may be skipped
		return s.limit, maxPushBytes
	}
	return s.count, int64(r.pushLimit(s.bytes))
}

// passed records that every event up to an id was sent or skipped. Unless there
// are events to get past, the next batch is read from the start again, because a
// re-seed may have queued earlier ones.
func (s *pushing) passed(id string) {
	if s.Deletions || s.skipped > 0 {
		s.After = id
	}
}

// smallest returns the size of a refused batch that is skipped rather than
// halved. Whether a deletion fits depends on what it frees, which only the relay
// knows, so no ceiling can apply. The size grows instead, and n deletions that
// do not fit take about skipShare * ln(n) requests.
func (s *pushing) smallest() int {
	if s.Deletions {
		return min(1+s.skipped/skipShare, s.limit)
	}
	return 1
}

// skip excludes events from the rest of this pass.
func (s *pushing) skip(events []devicestore.Pending, cause error) {
	s.skipped += len(events)
	s.refused.add(fmt.Sprintf("row %s %q", events[0].Table, events[0].Key.ID), cause)
	s.passed(events[len(events)-1].ID)
}

// batch returns the events of the next request and their envelopes. It seals
// events that have no envelope, or one from before a concurrent re-key.
func (l *link) batch(r *remote, queued []devicestore.Pending, s *pushing) (events []devicestore.Pending, envelopes [][]byte, err error) {
	mine := []byte(`"ownerId":"` + r.id.OwnerID + `"`)
	size := 0
	for i, p := range queued {
		e := p.Envelope
		if e == nil || !bytes.Contains(e, mine) {
			e, err = l.d.seal(r.id, p.Row())
			if errors.Is(err, synccrypt.ErrTooLarge) {
				// Another program wrote a row that is too large for us to seal.
				if len(events) > 0 || len(s.inFlight) > 0 {
					break // it is skipped once it comes first
				}
				s.skip(queued[i:i+1], local(err))
				continue
			}
			if err != nil {
				return nil, nil, err
			}
		}
		if s.ceiling > 0 && len(e) >= s.ceiling {
			continue
		}
		size += len(e)
		if len(events) > 0 && (size > r.pushLimit(s.bytes) || len(events) == s.count) {
			break
		}
		events, envelopes = append(events, p), append(envelopes, e)
	}
	return events, envelopes, nil
}

// narrow prepares a smaller batch or skips this one, if its size or one of its
// events is the cause of a failure. Otherwise it returns cause.
func (l *link) narrow(cause error, s *pushing, events []devicestore.Pending, envelopes [][]byte) error {
	several := len(events) > 1
	if interrupted(cause) && several {
		return nil // the remote has lowered pushBytes (D42)
	}
	r, ok := errors.AsType[*Refusal](cause)
	if !ok {
		return cause
	}
	size := totalBytes(envelopes)
	switch {
	case r.Code == "too_many_events" && several:
		s.count = len(events) / 2
		s.limit = s.count
	case r.bodyTooLarge() && several:
		s.bytes = size / 2
	case r.bodyTooLarge(), r.noRoom(), r.Code == "event_too_large", r.Code == "bad_envelope":
		return l.isolate(r, s, events, size)
	default:
		return cause
	}
	l.learned = limits{s.limit, s.bytes, l.d.o.Now().Add(limitsFor)}
	return nil
}

// isolate halves a batch of size bytes in which some event is at fault, or skips
// it once it is small enough.
func (l *link) isolate(r *Refusal, s *pushing, events []devicestore.Pending, size int) error {
	if len(events) > s.smallest() {
		s.count = len(events) / 2
		return nil
	}
	if s.skipped == 0 {
		// The user may have made the refused rows smaller meanwhile.
		dropped, err := l.d.store.DropOutdated(l.relay, devicestore.ByAnyEvent)
		if err != nil || dropped {
			return local(err)
		}
	}
	s.skip(events, r)
	s.count = s.smallest()
	many := s.skipped >= maxStuck && !s.Deletions
	if many || r.bodyTooLarge() {
		s.ceiling = size
	}
	return nil
}
