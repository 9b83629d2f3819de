package syncserver

import (
	"fmt"
	"time"

	"github.com/sluice-relay/sluice/codec/http1"
	"github.com/sluice-relay/sluice/codec/syncwire"
	"github.com/sluice-relay/sluice/engine/serve"
	"github.com/sluice-relay/sluice/internal/sync/syncstore"
)

// pull implements GET /v1/events (S32, S33, S36).
func (s *Surface) pull(rq *request) {
	q, _, ok := s.pullQuery(rq)
	if !ok {
		return
	}
	s.job(rq.x, func() func(*serve.Exchange) {
		p := s.page(q)
		return func(x *serve.Exchange) { s.answerPage(x, p) }
	})
}

// pullQuery reads the query of a pull, waiting or not, or answers 400 (S11).
func (s *Surface) pullQuery(rq *request) (q syncstore.Pull, wait time.Duration, ok bool) {
	limits := syncwire.PullLimits{Default: s.cfg.DefaultEventsPerPull, Max: s.cfg.MaxEventsPerPull}
	p, err := syncwire.ParsePull(rq.head.RawQuery, limits)
	if err != nil {
		s.refuse(rq.x, syncwire.BadRequest, err.Error())
		return q, 0, false
	}
	rq.auth.Owner = p.OwnerID
	return syncstore.Pull{Auth: rq.auth, After: p.After, Limit: p.Limit}, p.Wait, true
}

// page is the result of a pull: a response body or an error.
type page struct {
	body   []byte
	events int
	err    error
}

// page builds one page, in a job. The snapshot is released before it returns,
// so a slow reader holds only memory.
func (s *Surface) page(q syncstore.Pull) page {
	w := syncwire.BeginPage(nil)
	res, err := s.store.Pull(q, func(envelope []byte) { w = syncwire.AppendStored(w, envelope) })
	if err != nil {
		return page{err: err}
	}
	return page{body: syncwire.EndPage(w, res.Next), events: res.Events}
}

// answerPage answers with a page or its error. Loop only.
func (s *Surface) answerPage(x *serve.Exchange, p page) {
	if p.err != nil {
		s.fail(x, p.err)
		return
	}
	s.pages.Add(1)
	s.lend(x, &http1.Response{Status: 200, Fields: jsonFields, Body: p.body, KeepAlive: true})
}

const (
	// copiedBytes is the longest body that the connection copies if its reader
	// is slow. A longer one is lent to it, and counted until its reader has it.
	copiedBytes = 16 << 10
	// lentBytes limits the total of unsent pages and chunks, so that slow readers
	// cannot take the memory that request bodies need.
	lentBytes = 256 << 20
)

// lend sends a response and takes ownership of its body. Loop only.
func (s *Surface) lend(x *serve.Exchange, r *http1.Response) {
	if len(r.Body) <= copiedBytes {
		x.Respond(r)
		return
	}
	n := int64(cap(r.Body)) // a page that grew holds more than its length
	if !s.lent.Take(n) {
		s.refuse(x, syncwire.Busy, fmt.Sprintf("unsent answers are larger than %d bytes (fixed limit)", lentBytes))
		return
	}
	if !x.TakeBudget(n) {
		s.lent.Give(n)
		s.noMemory(x)
		return
	}
	w := x.Worker()
	x.Lend(r, func() {
		w.GiveBudget(n)
		s.lent.Give(n)
	})
}
