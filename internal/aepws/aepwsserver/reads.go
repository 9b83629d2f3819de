package aepwsserver

import (
	"errors"

	"github.com/sluice-relay/sluice/engine/loop"
	"github.com/sluice-relay/sluice/internal/aepws/aepwsstore"
)

// readPage reads a page in a job and passes it to use, unless s has ended. An
// error from use ends s.
func (f *feed) readPage(s *sub, after int64, events int, use func([]*entry, error) error) {
	s.reading = true
	f.read(read{
		wanted: func() bool { return !s.ended },
		work: func() func() {
			page, err := f.h.page(after, events)
			return func() {
				if s.ended {
					return
				}
				s.reading = false
				f.afterRead(s, use(page, err))
			}
		},
	})
}

// afterRead lets a subscription go on, or ends it if its read has failed.
func (f *feed) afterRead(s *sub, err error) {
	switch {
	case errors.Is(err, aepwsstore.ErrEvicted):
		f.tooSlow(s)
	case err != nil:
		f.fail(s)
	default:
		f.enqueue(s.k)
	}
}

// read is a log read that runs in a job and completes on the loop.
type read struct {
	wanted func() bool // whether it is still needed; loop only
	work   func() (completion func())
}

// read queues r. There is at most one read per subscription, one per connection,
// one for the loader and one for the pass.
func (f *feed) read(r read) {
	f.waiting = append(f.waiting, r)
	f.pump()
}

// pump starts queued reads, up to maxReads.
func (f *feed) pump() {
	for f.reads < maxReads && len(f.waiting) > 0 {
		r := f.waiting[0]
		if r.wanted() {
			err := f.h.jobs.Submit(f.w.Loop(), func() func() {
				done := r.work()
				return func() {
					f.reads--
					f.expireLater()
					defer f.pump()
					done()
				}
			})
			switch {
			case errors.Is(err, loop.ErrJobsFull):
				f.w.Loop().Schedule(&f.retry, f.w.Loop().Now().Add(readRetry))
				return
			case err != nil: // closed: the relay is going down
				f.waiting = nil
				return
			}
			f.reads++
		}
		f.waiting[0] = read{}
		if f.waiting = f.waiting[1:]; len(f.waiting) == 0 {
			f.waiting = nil
		}
	}
}

// readPass reads the next pass's events from the log, when the loop is so late
// that they have left the tail.
func (f *feed) readPass() {
	p := &f.pass
	if p.reading {
		return
	}
	p.reading = true
	after := f.next - 1
	f.read(read{
		wanted: func() bool { return true },
		work: func() func() {
			page, err := f.h.page(after, pageEvents)
			return func() { f.gotPass(page, err) }
		},
	})
}

func (f *feed) gotPass(page []*entry, err error) {
	p := &f.pass
	p.reading = false
	switch {
	case errors.Is(err, aepwsstore.ErrEvicted):
		f.lost(f.h.evicted())
	case err != nil: // retry later
		p.reading, p.failed = true, true
		f.w.Loop().Schedule(&f.retry, f.w.Loop().Now().Add(readRetry))
		return
	default:
		p.page = page
	}
	f.w.Loop().Wake()
}
