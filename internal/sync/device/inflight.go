package device

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/sluice-relay/sluice/internal/sync/device/devicestore"
)

// pushRequest is a push in flight, on a goroutine of its own (R4273). The order in
// which a relay stores pushes does not matter: merging and compaction go by event
// id. Only a retraction must follow the events before it (D23).
type pushRequest struct {
	// Immutable after construction.
	rel       devicestore.Relay // as it was before the push
	r         *remote
	events    []devicestore.Pending
	envelopes [][]byte
	beside    int // pushes in transit when it began, itself included

	// Set before it is sent to pushing.ended.
	err  error
	took time.Duration
}

func totalBytes(envelopes [][]byte) (size int) {
	for _, e := range envelopes {
		size += len(e)
	}
	return size
}

// hasRoom reports whether a push of size bytes may start now (D43).
func (s *pushing) hasRoom(r *remote, size int) bool {
	if len(s.inFlight) == 0 {
		return true
	}
	for _, f := range s.inFlight {
		size += totalBytes(f.envelopes)
	}
	serial := s.Deletions || s.failed || s.skipped > 0 || r.cautious.Load() > 0
	return !serial && len(s.inFlight) < s.depth && size <= r.pushLimit(maxPushBytes)
}

// isRetraction reports whether an event is a retraction (D24).
func isRetraction(p devicestore.Pending) bool { return p.Table == devicestore.RetractionTable }

// start sends a batch, unless it must wait for those in transit.
func (s *pushing) start(ctx context.Context, f *pushRequest) (started bool) {
	mustWait := len(s.inFlight) > 0 && slices.ContainsFunc(f.events, isRetraction)
	if mustWait || !s.hasRoom(f.r, totalBytes(f.envelopes)) {
		return false
	}
	s.inFlight = append(s.inFlight, f)
	f.beside = len(s.inFlight)
	s.last = f
	go func() {
		began := time.Now()
		f.err = f.r.push(ctx, f.envelopes)
		f.took = time.Since(began)
		s.ended <- f
	}()
	return true
}

// awaitPush waits for one push to end, and prepares s for the next batch. After a
// failure it waits for all the other pushes too, and the pass continues with one
// push at a time.
func (l *link) awaitPush(s *pushing) error {
	f := s.nextEnded()
	if f.err != nil {
		s.failed = true
		failed, err := l.awaitAllPushes(s)
		if err != nil {
			return err
		}
		// To skip a later batch would skip the earlier ones too.
		f = slices.MinFunc(append(failed, f), func(a, b *pushRequest) int { return cmp.Compare(a.events[0].ID, b.events[0].ID) })
		return l.narrow(f.err, s, f.events, f.envelopes)
	}
	s.passed(f.events[len(f.events)-1].ID)
	s.count = min(2*s.count, s.limit)
	s.depth = f.r.uploads.batches(f.beside, f.took)
	return l.acknowledge(f)
}

// awaitAllPushes waits for all pushes in transit, and returns those that failed. Their
// events stay queued. err is set only if the local store fails.
func (l *link) awaitAllPushes(s *pushing) (failed []*pushRequest, err error) {
	for len(s.inFlight) > 0 {
		if f := s.nextEnded(); f.err != nil {
			failed = append(failed, f)
		} else if err == nil {
			err = l.acknowledge(f)
		}
	}
	return failed, err
}

// nextEnded waits for any push in transit to end, and removes it.
func (s *pushing) nextEnded() *pushRequest {
	f := <-s.ended
	s.inFlight = slices.DeleteFunc(s.inFlight, func(other *pushRequest) bool { return other == f })
	return f
}

// acknowledge records that the relay has stored a push.
func (l *link) acknowledge(f *pushRequest) error {
	ids := make([]string, len(f.events))
	for i := range f.events {
		ids[i] = f.events[i].ID
	}
	if err := l.d.store.Acknowledge(l.relay, f.rel.Generation, ids); err != nil {
		return local(err)
	}
	rel, err := l.d.store.Relay(l.relay)
	if err != nil {
		return local(err)
	}
	l.report.Pushed += int64(len(ids))
	l.unpulled.Add(int64(len(ids)))
	l.tell("push", l.report.Pushed, l.report.Pushed+rel.Unsent)
	if rel.Unsent > 0 {
		l.pushedPart()
	}
	return nil
}
