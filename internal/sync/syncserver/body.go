package syncserver

import (
	"fmt"
	"time"

	"github.com/sluice-relay/sluice/codec/syncwire"
	"github.com/sluice-relay/sluice/engine/serve"
	"github.com/sluice-relay/sluice/internal/sync/syncstore"
)

const (
	// A body that takes longer than readTimeout (hard case 41) must deliver
	// readWindow bytes in each such period, about 550 bytes a second. A device
	// cannot split an event or a chunk, so this is the slowest link that can sync.
	readTimeout = 60 * time.Second
	readWindow  = 32 << 10
)

// bodyState is the state common to all request bodies: the exchange and the
// memory reserved for it. Owned by the loop.
type bodyState struct {
	s     *Surface
	w     *worker
	x     *serve.Exchange
	got   int64 // bytes received
	taken int64 // bytes reserved from the budget
}

// begin must be called before the body is read.
func (in *bodyState) begin(s *Surface, x *serve.Exchange) {
	in.s = s
	in.w = s.worker(x)
	in.x = x
	x.BodyRate(readTimeout, readWindow)
	x.Keep() // jobs and the store refer to it
}

// take reserves n bytes of the memory budget.
func (in *bodyState) take(n int64) bool {
	if !in.x.TakeBudget(n) {
		return false
	}
	in.taken += n
	return true
}

// give returns n bytes to the budget.
func (in *bodyState) give(n int64) {
	in.w.GiveBudget(n)
	in.taken -= n
}

// smallBody is a fully buffered body, used for closes and deletions. It
// implements serve.Body.
type smallBody struct {
	bodyState
	limit   int
	setting string // where the limit comes from
	body    []byte
	then    func(x *serve.Exchange, body []byte) // called with the complete body
}

func (s *Surface) readSmall(x *serve.Exchange, limit int, setting string, then func(*serve.Exchange, []byte)) {
	b := &smallBody{limit: limit, setting: setting, then: then}
	b.begin(s, x)
	x.ReadBody(b)
}

// Data implements serve.Body.
func (b *smallBody) Data(x *serve.Exchange, p []byte) {
	b.got += int64(len(p))
	switch {
	case b.got > int64(b.limit):
		b.s.refuse(x, syncwire.BodyTooLarge, fmt.Sprintf("request body is larger than %d bytes (%s)", b.limit, b.setting))
	case !b.take(int64(len(p))):
		b.s.noMemory(x)
	default:
		b.body = append(b.body, p...)
	}
}

// End implements serve.Body.
func (b *smallBody) End(x *serve.Exchange) {
	b.then(x, b.body)
}

// Done implements serve.Body.
func (b *smallBody) Done() {
	b.give(b.taken)
	b.body = nil
}

// compactStreams implements POST /v1/streams/compact (S40).
func (s *Surface) compactStreams(rq *request) {
	auth, most := rq.auth, s.cfg.MaxStreamsPerCompact
	s.readSmall(rq.x, syncwire.MaxCompactBytes(most), "derived from MAX_STREAMS_PER_COMPACT", func(x *serve.Exchange, body []byte) {
		r, err := syncwire.DecodeCompact(body, most)
		auth.Owner = r.OwnerID
		if err != nil {
			s.refuseBody(x, auth, err)
			return
		}
		l := x.Loop()
		s.store.CompactStreamsAsync(auth, r.StreamIDs, func(r syncstore.Reclaimed, err error) {
			l.PostOrLater(func() { s.answerReclaimed(x, r, err) })
		})
	})
}

// answerReclaimed answers a compaction if the client is still there. Loop only.
func (s *Surface) answerReclaimed(x *serve.Exchange, r syncstore.Reclaimed, err error) {
	s.answerWrite(x, syncwire.AppendCompacted(nil, r.DeletedEvents, r.ReclaimedBytes), err)
}

// closeOwner implements POST /v1/owner/close (S42, S43).
func (s *Surface) closeOwner(rq *request) {
	auth := rq.auth
	s.readSmall(rq.x, syncwire.MaxCloseBytes, "fixed limit", func(x *serve.Exchange, body []byte) {
		owner, err := syncwire.DecodeClose(body)
		if err != nil {
			s.refuseFault(x, err)
			return
		}
		auth.Owner = owner
		l := x.Loop()
		s.store.CloseOwnerAsync(auth, func(c syncstore.Closed, err error) {
			l.PostOrLater(func() { s.answerWrite(x, syncwire.AppendClosed(nil, c.DeletedEvents, c.DeletedBlobs), err) })
		})
	})
}
