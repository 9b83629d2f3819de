package auth

import (
	"cmp"
	"errors"
	"fmt"
	"runtime"
	"sync"
	"time"

	"github.com/sluice-relay/sluice/internal/auth/signed"
)

const (
	// maxWaiting bounds the requests and frames that wait for a check.
	maxWaiting = 1 << 14
	// maxAwaitingKeys is their number above which no check waits for an issuer's
	// keys, so that a slow issuer leaves room for the others.
	maxAwaitingKeys = maxWaiting / 4
	// refusalSpan is how long a refused token is not checked again.
	refusalSpan = time.Second
)

// ErrBusy means that a signed token could not be checked. It says nothing about
// the token, and the client should retry. Test for it with errors.Is.
var ErrBusy = errors.New("the token cannot be checked right now")

var errPoolFull = fmt.Errorf("%w: more than %d requests are waiting (fixed limit)", ErrBusy, maxWaiting)

// pool checks signed tokens off the loops and remembers the outcome. Its
// goroutines exist only while there is work. The zero value is ready.
type pool struct {
	mu sync.Mutex
	// Guarded by mu.
	accepted verdictCache
	refused  verdictCache           // separate, so that invalid tokens evict no valid ones
	pending  map[digest]*tokenCheck // queued, running or waiting for keys
	queue    []*tokenCheck
	waiting  int // callbacks in pending
	workers  int
}

// tokenCheck is the verification of one token, for everybody who presented it.
type tokenCheck struct {
	digest digest
	bytes  int
	verify func() (*Grant, error)

	// Guarded by pool.mu.
	done        []func(*Grant, error)
	awaitedKeys bool
}

// maxWorkers leaves at least half of the processors to the loops.
var maxWorkers = max(runtime.GOMAXPROCS(0)/2, 1)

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
	running := p.pending[c.digest]
	if p.waiting >= maxWaiting {
		p.refused.put(c.digest, &verdict{err: errPoolFull, until: time.Now(), bytes: verdictBytes})
		return errPoolFull
	}
	if running == nil {
		if p.pending == nil {
			p.pending = map[digest]*tokenCheck{}
		}
		running, p.pending[c.digest] = c, c
		p.queueLocked(c)
	}
	running.done = append(running.done, done)
	p.waiting++
	return nil
}

func (p *pool) queueLocked(c *tokenCheck) {
	p.queue = append(p.queue, c)
	if p.workers < maxWorkers {
		p.workers++
		go p.work()
	}
}

func (p *pool) work() {
	for c := p.next(); c != nil; c = p.next() {
		g, err := c.run()
		if !p.awaitKeys(c, err) {
			for _, done := range p.finish(c, g, err) {
				done(g, err)
			}
		}
		runtime.Gosched() // a loop may be waiting for this processor
	}
}

// next returns the oldest check, or nil after retiring the worker.
func (p *pool) next() *tokenCheck {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.queue) == 0 {
		p.queue = nil
		p.workers--
		return nil
	}
	c := p.queue[0]
	p.queue[0], p.queue = nil, p.queue[1:]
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
	if c.awaitedKeys || p.waiting > maxAwaitingKeys {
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
func (p *pool) finish(c *tokenCheck, g *Grant, err error) []func(*Grant, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.pending, c.digest)
	p.waiting -= len(c.done)
	if err != nil {
		p.accepted.remove(c.digest)
		p.refused.put(c.digest, &verdict{err: err, until: time.Now().Add(refusalSpan), bytes: verdictBytes})
	} else {
		p.refused.remove(c.digest)
		p.accepted.put(c.digest, &verdict{grant: g, until: g.Expires, bytes: verdictBytes + c.bytes})
	}
	return c.done
}

// sweep forgets the verdicts that ran out before t.
func (p *pool) sweep(t time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.accepted.sweep(t)
	p.refused.sweep(t)
}
