package aepserver

import (
	"hash/maphash"
	"sync"
	"sync/atomic"

	"github.com/sluice-relay/sluice/codec/aep"
)

const (
	claimShards = 64
	// maxProbes bounds the pings that one claim or command causes. Silent
	// claimants leave the list, so later probes reach those behind them.
	maxProbes = 8
)

// claimant is a socket that claims sessions. Any goroutine.
type claimant struct {
	// Immutable after construction.
	hello  *aep.Hello
	filter *aep.Filter // of its grant; may be nil
	conn   interface {
		// Probe pings the socket, which then clears probing if it answers.
		Probe()
		// PostCommand sends it a command. done may run on any goroutine.
		PostCommand(frame []byte, done func(sent bool))
	}

	// Atomic: a probe is on its way to the loop, or unanswered.
	probing atomic.Bool
}

// claims says which sockets claim a session (R141 to R147): one lock-sharded
// map keyed by session. Any goroutine.
type claims struct {
	seed   maphash.Seed
	once   sync.Once
	shards [claimShards]claimShard
	count  atomic.Int64
}

type claimShard struct {
	mu sync.Mutex
	// Guarded by mu.
	sessions map[string][]*claimant
}

func (c *claims) shard(session string) *claimShard {
	c.once.Do(func() { c.seed = maphash.MakeSeed() })
	return &c.shards[maphash.String(c.seed, session)%claimShards]
}

// add makes a claim and returns how many the session has.
func (c *claims) add(session string, k *claimant) int {
	sh := c.shard(session)
	sh.mu.Lock()
	defer sh.mu.Unlock()
	if sh.sessions == nil {
		sh.sessions = make(map[string][]*claimant)
	}
	sh.sessions[session] = append(sh.sessions[session], k)
	c.count.Add(1)
	return len(sh.sessions[session])
}

// startProbes marks and returns the claimants of a session that are not being
// probed yet, leaving out one.
func (c *claims) startProbes(session string, except *claimant) (started []*claimant) {
	sh := c.shard(session)
	sh.mu.Lock()
	defer sh.mu.Unlock()
	list := sh.sessions[session]
	for _, k := range list[:min(len(list), maxProbes)] {
		if k != except && k.probing.CompareAndSwap(false, true) {
			started = append(started, k)
		}
	}
	return started
}

// remove ends a claim.
func (c *claims) remove(session string, k *claimant) {
	sh := c.shard(session)
	sh.mu.Lock()
	defer sh.mu.Unlock()
	list := sh.sessions[session]
	for i, other := range list {
		if other == k {
			list[i] = list[len(list)-1]
			list[len(list)-1] = nil
			list = list[:len(list)-1]
			c.count.Add(-1)
			break
		}
	}
	if len(list) == 0 {
		delete(sh.sessions, session)
	} else {
		sh.sessions[session] = list
	}
}

// target returns the only claimant of a session, and how many there are (R391,
// R392). Its cost does not grow with the number of connections (R401).
func (c *claims) target(session string) (k *claimant, count int) {
	sh := c.shard(session)
	sh.mu.Lock()
	defer sh.mu.Unlock()
	list := sh.sessions[session]
	if len(list) == 1 {
		return list[0], 1
	}
	return nil, len(list)
}

// each calls f for every claim until it returns false, and reports whether it
// never did. f must not use the claims.
func (c *claims) each(f func(session string, k *claimant) bool) bool {
	for i := range c.shards {
		if !c.shards[i].each(f) {
			return false
		}
	}
	return true
}

func (sh *claimShard) each(f func(session string, k *claimant) bool) bool {
	sh.mu.Lock()
	defer sh.mu.Unlock()
	for session, list := range sh.sessions {
		for _, k := range list {
			if !f(session, k) {
				return false
			}
		}
	}
	return true
}

// eachOf calls f for the claimants of one session until it returns false. f must
// not use the claims.
func (c *claims) eachOf(session string, f func(k *claimant) bool) {
	sh := c.shard(session)
	sh.mu.Lock()
	defer sh.mu.Unlock()
	for _, k := range sh.sessions[session] {
		if !f(k) {
			return
		}
	}
}

// probe pings the claimants of a session, except one that is known to be alive.
func (c *claims) probe(session string, alive *claimant) {
	for _, k := range c.startProbes(session, alive) {
		k.conn.Probe()
	}
}

// len returns the number of claims.
func (c *claims) len() int64 { return c.count.Load() }
