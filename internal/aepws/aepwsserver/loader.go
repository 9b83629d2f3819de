package aepwsserver

import (
	"errors"
	"slices"
	"time"

	"github.com/sluice-relay/sluice/engine/loop"
	"github.com/sluice-relay/sluice/internal/aepws/aepwsstore"
)

const (
	// fairTurn says how often a block is read for the subscription that has waited longest.
	fairTurn = 4
	// cacheIdle is the time between two sweeps of the cache. A block or postings list that
	// nobody uses is freed after one to two such intervals.
	cacheIdle = 10 * time.Second
)

// loader reads blocks for a feed's subscriptions, one at a time, and gives each to all that
// wait for it. The subscription furthest back goes first, so it catches up with the others
// and they share each read, however small the cache (B74). Owned by the loop.
type loader struct {
	waiting []*sub // longest first
	reading bool
	turns   int

	// The last read's result, while woken have yet to take it.
	block *block
	err   error
	woken []*sub

	expiry loop.Timer
	mark   uint64 // see blockCache.sweep
}

// awaitBlock queues a subscription whose next event is not in memory.
func (f *feed) awaitBlock(s *sub) {
	s.reading = true
	f.loader.waiting = append(f.loader.waiting, s)
}

// loadNext starts a read, unless the last one is still in use.
func (f *feed) loadNext() {
	l := &f.loader
	if l.reading || len(l.woken) > 0 || len(l.waiting) == 0 {
		return
	}
	l.reading = true
	number := l.choose()
	f.read(read{
		wanted: func() bool { return true },
		work: func() func() {
			b, err := f.readContained(number)
			return func() {
				l.wake(number, b, err)
				f.w.Loop().Wake()
			}
		},
	})
}

// readContained is hub.readBlock, but turns a panic into an error. Without a result, the
// loader would never start another read. Any goroutine.
func (f *feed) readContained(number int64) (b *block, err error) {
	err = errNoEvents
	defer f.w.Loop().Recover()
	return f.h.readBlock(number)
}

// choose returns the number of the event to read.
func (l *loader) choose() int64 {
	l.turns++
	number := l.waiting[0].next
	if l.turns%fairTurn == 0 {
		return number
	}
	for _, s := range l.waiting {
		number = min(number, s.next)
	}
	return number
}

// wake takes the result of reading an event's block. An error concerns that event alone.
func (l *loader) wake(number int64, b *block, err error) {
	l.reading = false
	l.block, l.err = b, err
	l.waiting = slices.DeleteFunc(l.waiting, func(s *sub) bool {
		served := s.next == number || (err == nil && b.has(s.next))
		if served {
			l.woken = append(l.woken, s)
		}
		return served || s.ended
	})
	if len(l.waiting) == 0 {
		l.waiting = nil
	}
}

// serveWoken hands out the last read's result until deadline, and reports whether work remains.
func (f *feed) serveWoken(deadline time.Time) (more bool) {
	l := &f.loader
	for i, s := range l.woken {
		if i > 0 && !f.w.Loop().Now().Before(deadline) {
			l.woken = l.woken[i:]
			return true
		}
		if !s.ended {
			f.w.Loop().Contain(func() { f.takeLoaded(s) })
		}
	}
	l.woken, l.block = nil, nil
	return false
}

func (f *feed) takeLoaded(s *sub) {
	s.reading = false
	err := f.loader.err
	switch {
	case err == nil:
		f.takeBlock(s, f.loader.block)
	case errors.Is(err, aepwsstore.ErrEvicted) && s.droppable():
		f.jump(s)
		err = nil
	}
	f.afterRead(s, err)
}

// expireLater must follow whatever may have cached a block or built postings.
func (f *feed) expireLater() {
	if timer := &f.loader.expiry; !timer.Scheduled() {
		f.w.Loop().Schedule(timer, f.w.Loop().Now().Add(cacheIdle))
	}
}

// expireUnused frees the blocks and postings that nobody has used since its last call.
func (f *feed) expireUnused() {
	mark, blocksLeft := f.h.cache.sweep(f.loader.mark)
	f.loader.mark = mark
	postingsLeft := f.h.tail.sweepPostings()
	if blocksLeft || postingsLeft {
		f.expireLater()
	}
}
