package device

import (
	"context"
	"sync"
	"sync/atomic"
)

// poolPlaces bounds the chunks that a pool works on at once, and so its memory.
// The relay's window decides how many of them are in transit.
const poolPlaces = maxTransfers

// pool transfers the chunks of many files, in the order in which they are added.
// One goroutine calls its methods, and ends with close.
type pool struct {
	ctx     context.Context
	cancel  context.CancelCauseFunc
	places  chan struct{} // has an element for each place in use
	workers sync.WaitGroup
	ending  sync.Mutex // held during a file's done
}

func newPool(ctx context.Context) *pool {
	p := &pool{places: make(chan struct{}, poolPlaces)}
	p.ctx, p.cancel = context.WithCancelCause(ctx)
	return p
}

// add starts move for each of a file's n chunks, waiting until there are that many
// free places for it. The first error cancels the file's other chunks. When all
// have ended, done gets that error or nil; its calls never overlap. An error from
// done stops the whole pool, and add then returns it.
func (p *pool) add(n, places int, move func(ctx context.Context, i int) error, done func(error) error) error {
	ctx, cancel := context.WithCancelCause(p.ctx)
	var users atomic.Int64 // the running chunks, and this call
	users.Store(1)
	leave := func() {
		if users.Add(-1) > 0 {
			return
		}
		defer cancel(nil)
		result := context.Cause(ctx)
		p.ending.Lock()
		defer p.ending.Unlock()
		if err := done(result); err != nil {
			p.cancel(err)
		}
	}
	for i := 0; i < n && ctx.Err() == nil; i++ {
		for range places {
			p.places <- struct{}{}
		}
		users.Add(1)
		p.workers.Go(func() {
			if ctx.Err() == nil {
				if err := move(ctx, i); err != nil {
					cancel(err) // only the first error is kept
				}
			}
			leave()
			for range places {
				<-p.places
			}
		})
	}
	leave()
	return context.Cause(p.ctx)
}

// wait returns when every file added so far is done.
func (p *pool) wait() { p.workers.Wait() }

// close waits for all files, and returns the error that stopped the pool, if any.
func (p *pool) close() error {
	defer p.cancel(nil)
	p.wait()
	return context.Cause(p.ctx)
}

// inParallel calls f for 0 to n-1 in a pool of its own. The first error cancels
// the rest and is returned once all calls have ended.
func inParallel(ctx context.Context, n int, f func(ctx context.Context, i int) error) error {
	p := newPool(ctx)
	_ = p.add(n, 1, f, func(err error) error { return err }) // close returns it
	return p.close()
}
