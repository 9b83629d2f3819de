package aepserver

import (
	"hash/maphash"
	"sync"
	"sync/atomic"
)

const (
	claimShards = 64
	// maxProbes bounds the pings that one claim or command causes. Silent
	// claimants leave the list, so later probes reach those behind them.
	maxProbes = 8
)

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
	sessions map[string][]*socket
}

func (c *claims) shard(session string) *claimShard {
	c.once.Do(func() { c.seed = maphash.MakeSeed() })
	return &c.shards[maphash.String(c.seed, session)%claimShards]
}

// add makes a claim and returns how many the session has.
func (c *claims) add(session string, k *socket) int {
	sh := c.shard(session)
	sh.mu.Lock()
	defer sh.mu.Unlock()
	if sh.sessions == nil {
		sh.sessions = make(map[string][]*socket)
	}
	sh.sessions[session] = append(sh.sessions[session], k)
	c.count.Add(1)
	return len(sh.sessions[session])
}

// startProbes marks and returns the claimants of a session that are not being
// probed yet, leaving out one socket.
func (c *claims) startProbes(session string, except *socket) (started []*socket) {
	sh := c.shard(session)
	sh.mu.Lock()
	defer sh.mu.Unlock()
	list := sh.sessions[session]
	for _, k := range list[:min(len(list), maxProbes)] {
		// k.claimed does not change while k is in the map.
		if k != except && k.claimed.probing.CompareAndSwap(false, true) {
			started = append(started, k)
		}
	}
	return started
}

func (c *claims) remove(session string, k *socket) {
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
func (c *claims) target(session string) (k *socket, count int) {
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
func (c *claims) each(f func(session string, k *socket) bool) bool {
	for i := range c.shards {
		if !c.shards[i].each(f) {
			return false
		}
	}
	return true
}

func (sh *claimShard) each(f func(session string, k *socket) bool) bool {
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
func (c *claims) eachOf(session string, f func(k *socket) bool) {
	sh := c.shard(session)
	sh.mu.Lock()
	defer sh.mu.Unlock()
	for _, k := range sh.sessions[session] {
		if !f(k) {
			return
		}
	}
}

// registryStride is how many sockets a listing visits while it holds the lock that
// loops need for each hello and close: about 0.1 ms.
const registryStride = 1024

// registry lists the sockets that finished hello. Any goroutine.
type registry struct {
	mu sync.Mutex
	// Guarded by mu: a list, linked by the sockets' prev and next.
	first *socket
	count int
}

// add lists a socket that is not listed.
func (r *registry) add(k *socket) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if k.next = r.first; k.next != nil {
		k.next.prev = k
	}
	r.first = k
	r.count++
}

// remove takes a socket off the list. One that is not listed is left alone.
func (r *registry) remove(k *socket) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if k.prev != nil || r.first == k {
		r.unlinkLocked(k)
		r.count--
	}
}

func (r *registry) unlinkLocked(k *socket) {
	if k.prev != nil {
		k.prev.next = k.next
	} else {
		r.first = k.next
	}
	if k.next != nil {
		k.next.prev = k.prev
	}
	k.prev, k.next = nil, nil
}

// greeted lists the sockets, the newest first. Those that come or go meanwhile may
// be missing.
func (r *registry) greeted() []*socket {
	r.mu.Lock()
	count := r.count
	r.mu.Unlock()
	list, place := make([]*socket, 0, count), &socket{isPlace: true}
	r.add(place)
	defer r.remove(place)
	for more := true; more; {
		list, more = r.listAfter(place, list)
	}
	return list
}

// listAfter appends up to registryStride sockets that follow place, and moves place
// behind them. It reports whether others follow.
func (r *registry) listAfter(place *socket, list []*socket) (_ []*socket, more bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	last := place
	for n := 0; n < registryStride && last.next != nil; n++ {
		if last = last.next; !last.isPlace {
			list = append(list, last)
		}
	}
	if last.next == nil {
		return list, false
	}
	r.unlinkLocked(place)
	place.prev, place.next = last, last.next
	place.next.prev, last.next = place, place
	return list, true
}
