package auth

import (
	"cmp"
	"errors"
	"fmt"
	"net/netip"
	"runtime"
	"sync"
	"time"

	"github.com/sluice-relay/sluice/internal/auth/signed"
	"github.com/sluice-relay/sluice/internal/lib/platform"
)

const (
	// maxWaiting bounds the requests and frames that wait for a check. An address
	// may hold as many places as are still free: half of them if it is alone, which
	// is enough for a herd behind one proxy.
	maxWaiting = 1 << 15
	// Above these numbers, in total and for its address, no check waits for an
	// issuer's keys, so that a slow issuer leaves room for the others.
	maxAwaitingKeys        = maxWaiting * 3 / 4
	maxAddressAwaitingKeys = maxWaiting / 8
	// longQueue is about 10 ms of checks. A shorter one is not worth a thread for a
	// background worker.
	longQueue = 64
	// refusalSpan is how long a refused token is not checked again.
	refusalSpan = time.Second
)

// ErrBusy means that a signed token could not be checked. It says nothing about
// the token, and the client should retry. Test for it with errors.Is.
var ErrBusy = errors.New("the token cannot be checked right now")

var errPoolFull = fmt.Errorf("%w: this address has used its share of %d waiting requests (fixed limit)", ErrBusy, maxWaiting)

// pool checks signed tokens off the loops and remembers the outcome. Its
// goroutines exist only while there is work. The zero value is ready.
type pool struct {
	mu sync.Mutex
	// Guarded by mu.
	accepted verdictCache
	refused  verdictCache                   // separate, so that invalid tokens evict no valid ones
	pending  map[digest]*tokenCheck         // queued, running or waiting for keys
	queues   map[netip.Prefix]*addressQueue // those with a callback in pending
	turns    []*addressQueue                // those with a queued check, served round-robin
	waiting  int                            // callbacks in pending
	queued   int                            // checks in all addresses' queues
	workers  [priorities]int
}

// addressQueue is one address's share of the pool. Guarded by pool.mu.
type addressQueue struct {
	key     netip.Prefix
	queue   []*tokenCheck
	waiting int
}

// queueKey treats an IPv6 /64 as one address, as the per-address limits do.
func queueKey(client netip.Addr) netip.Prefix {
	client = client.Unmap()
	key, _ := client.Prefix(min(client.BitLen(), 64)) // the length is in range
	return key
}

// waiter is a request or frame that waits for a check.
type waiter struct {
	queue *addressQueue
	done  func(*Grant, error)
}

// tokenCheck is the verification of one token, for everybody who presented it.
type tokenCheck struct {
	digest digest
	client netip.Addr
	bytes  int
	verify func() (*Grant, error)

	// Guarded by pool.mu.
	waiters     []waiter // the check queues under the address of the first
	awaitedKeys bool
}

// priority is a worker's claim on the CPU.
type priority int

const (
	normal priority = iota
	background
	priorities // how many there are
)

// maxWorkers allows a worker for each core (R3150). Only half of them run at the loops'
// priority, because an unauthenticated client can keep them busy. But not all may have
// a low priority: a mass reconnect keeps every core busy, and checking its tokens would
// then get only a tenth of one core.
var maxWorkers = workersFor(runtime.GOMAXPROCS(0))

func workersFor(cores int) [priorities]int {
	half := max(cores/2, 1)
	return [priorities]int{normal: half, background: cores - half}
}

// verdict returns the latest outcome for a token, or nil.
func (p *pool) verdict(d digest) *verdict {
	p.mu.Lock()
	defer p.mu.Unlock()
	return cmp.Or(p.accepted.get(d), p.refused.get(d))
}

// submit arranges for done to be called, or returns errPoolFull.
func (p *pool) submit(c *tokenCheck, done func(*Grant, error)) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	key := queueKey(c.client)
	l := p.queues[key]
	if l == nil {
		l = &addressQueue{key: key}
	}
	if l.waiting >= maxWaiting-p.waiting {
		p.refused.put(c.digest, &verdict{err: errPoolFull, until: time.Now(), bytes: verdictBytes})
		return errPoolFull
	}
	if p.pending == nil {
		p.pending, p.queues = map[digest]*tokenCheck{}, map[netip.Prefix]*addressQueue{}
	}
	p.queues[key] = l
	l.waiting++
	p.waiting++
	running := cmp.Or(p.pending[c.digest], c)
	running.waiters = append(running.waiters, waiter{l, done})
	if running == c {
		p.pending[c.digest] = c
		p.queueLocked(c)
	}
	return nil
}

// Checking reports whether a token from this address is waiting for its check.
func (a *Auth) Checking(client netip.Addr) bool {
	a.pool.mu.Lock()
	defer a.pool.mu.Unlock()
	return a.pool.queues[queueKey(client)] != nil
}

func (p *pool) queueLocked(c *tokenCheck) {
	l := c.waiters[0].queue
	if l.queue = append(l.queue, c); len(l.queue) == 1 {
		p.turns = append(p.turns, l)
	}
	p.queued++
	kind := normal
	if p.workers[normal] == maxWorkers[normal] && p.queued >= longQueue {
		kind = background
	}
	if p.workers[kind] < maxWorkers[kind] {
		p.workers[kind]++
		go p.work(kind)
	}
}

func (p *pool) work(kind priority) {
	if kind == background {
		platform.RunInBackground()
	}
	for c := p.next(kind); c != nil; c = p.next(kind) {
		g, err := c.run()
		if !p.awaitKeys(c, err) {
			for _, w := range p.finish(c, g, err) {
				w.done(g, err)
			}
		}
	}
}

// next returns the next address's oldest check, or nil after retiring the worker.
func (p *pool) next(kind priority) *tokenCheck {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.turns) == 0 {
		p.turns = nil
		p.workers[kind]--
		return nil
	}
	p.queued--
	l := p.turns[0]
	c := l.queue[0]
	p.turns[0], p.turns = nil, p.turns[1:]
	l.queue[0], l.queue = nil, l.queue[1:]
	if len(l.queue) > 0 {
		p.turns = append(p.turns, l)
	}
	return c
}

// run refuses a token whose check panics: no input may end the relay (R14).
func (c *tokenCheck) run() (g *Grant, err error) {
	defer func() {
		if recover() != nil {
			g, err = nil, ErrInvalid
		}
	}()
	return c.verify()
}

// awaitKeys queues c once more after the fetch that err refers to, and reports
// whether it will. No worker waits for the network.
func (p *pool) awaitKeys(c *tokenCheck, err error) bool {
	keys, ok := errors.AsType[*signed.KeysError](err)
	if !ok || keys.Fetched == nil {
		return false
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if c.awaitedKeys || p.waiting > maxAwaitingKeys || c.waiters[0].queue.waiting > maxAddressAwaitingKeys {
		return false
	}
	c.awaitedKeys = true
	go func() {
		<-keys.Fetched
		p.mu.Lock()
		defer p.mu.Unlock()
		p.queueLocked(c)
	}()
	return true
}

// finish records a check's outcome and returns its callbacks.
func (p *pool) finish(c *tokenCheck, g *Grant, err error) []waiter {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.pending, c.digest)
	p.waiting -= len(c.waiters)
	for _, w := range c.waiters {
		w.queue.waiting--
		if w.queue.waiting == 0 {
			delete(p.queues, w.queue.key)
		}
	}
	if err != nil {
		p.accepted.remove(c.digest)
		p.refused.put(c.digest, &verdict{err: err, until: time.Now().Add(refusalSpan), bytes: verdictBytes})
	} else {
		p.refused.remove(c.digest)
		p.accepted.put(c.digest, &verdict{grant: g, until: g.Expires, bytes: verdictBytes + c.bytes})
	}
	return c.waiters
}

// sweep forgets the verdicts that ran out before t.
func (p *pool) sweep(t time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.accepted.sweep(t)
	p.refused.sweep(t)
}
