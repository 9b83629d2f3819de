package hub

import (
	"hash/maphash"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/internal/auth"
)

const (
	// claimShards spreads the claims over enough locks that loops rarely wait for each other.
	claimShards = 64
	// maxProbes bounds how many of a session's claimants (the sockets registered to receive its
	// commands) are pinged because of one new claim or one command. Those that do not answer
	// are removed from the session's list, so later pings get to the remaining ones.
	maxProbes = 8
)

// Claimant is a WebSocket that claims sessions, which means that commands for those sessions
// are routed to it. Any goroutine.
type Claimant struct {
	// Immutable after construction.
	Hello *aep.Hello
	Conn  interface {
		Listed() *Socket
		// Probe pings the socket to see whether it is alive. If it answers, Probing is
		// cleared.
		Probe()
		// PostCommand sends it a command. done may run on any goroutine.
		PostCommand(frame []byte, done func(sent bool))
	}

	// Grant is the socket's access rights. It is read under the lock of one of the socket's
	// claims, and written only while the socket has no claim. It may come from an earlier token
	// than the socket's current one. That is safe, because refreshing a token cannot change the
	// grant's filter or person.
	Grant *auth.Grant

	// Atomic: a probe is on its way to the loop, or unanswered.
	Probing atomic.Bool
	// Atomic: the socket has published an event that asks for a session without an owner (R4970).
	WaivesOwner atomic.Bool
}

// Claims says which sockets claim a session (R141 to R147): one lock-sharded
// map keyed by session. Any goroutine.
type Claims struct {
	seed   maphash.Seed
	once   sync.Once
	shards [claimShards]claimShard
	count  atomic.Int64
}

type claimShard struct {
	mu sync.Mutex
	// Guarded by mu.
	sessions map[string][]*Claimant
}

func (c *Claims) shard(session string) *claimShard {
	c.once.Do(func() { c.seed = maphash.MakeSeed() })
	return &c.shards[maphash.String(c.seed, session)%claimShards]
}

// Add makes a claim and returns how many the session has.
func (c *Claims) Add(session string, k *Claimant) int {
	sh := c.shard(session)
	sh.mu.Lock()
	defer sh.mu.Unlock()
	if sh.sessions == nil {
		sh.sessions = make(map[string][]*Claimant)
	}
	sh.sessions[session] = append(sh.sessions[session], k)
	c.count.Add(1)
	return len(sh.sessions[session])
}

// startProbes picks the sockets to ping in order to see whether they are still alive. Among the
// first maxProbes sockets that claim the session, it sets Probing on those that are not being
// probed yet, and returns them. It skips the claimant except.
func (c *Claims) startProbes(session string, except *Claimant) (started []*Claimant) {
	sh := c.shard(session)
	sh.mu.Lock()
	defer sh.mu.Unlock()
	list := sh.sessions[session]
	for _, k := range list[:min(len(list), maxProbes)] {
		if k != except && k.Probing.CompareAndSwap(false, true) {
			started = append(started, k)
		}
	}
	return started
}

// Remove ends a claim.
func (c *Claims) Remove(session string, k *Claimant) {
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

// Has reports whether k claims a session.
func (c *Claims) Has(session string, k *Claimant) bool {
	sh := c.shard(session)
	sh.mu.Lock()
	defer sh.mu.Unlock()
	return slices.Contains(sh.sessions[session], k)
}

// Target returns the only claimant of a session, and how many there are (R391,
// R392). Its cost does not grow with the number of connections (R401).
func (c *Claims) Target(session string) (k *Claimant, count int) {
	sh := c.shard(session)
	sh.mu.Lock()
	defer sh.mu.Unlock()
	list := sh.sessions[session]
	if len(list) == 1 {
		return list[0], 1
	}
	return nil, len(list)
}

// Each calls f for every claim, and stops early if f returns false. It reports whether it
// visited them all. f runs under a lock, so it must not call methods of c.
func (c *Claims) Each(f func(session string, k *Claimant) bool) bool {
	for i := range c.shards {
		if !c.shards[i].each(f) {
			return false
		}
	}
	return true
}

func (sh *claimShard) each(f func(session string, k *Claimant) bool) bool {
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

// EachOf calls f for the claimants of one session until it returns false. f must
// not use the claims.
func (c *Claims) EachOf(session string, f func(k *Claimant) bool) {
	sh := c.shard(session)
	sh.mu.Lock()
	defer sh.mu.Unlock()
	for _, k := range sh.sessions[session] {
		if !f(k) {
			return
		}
	}
}

// Probe pings the claimants of a session, except one that is known to be alive.
func (c *Claims) Probe(session string, alive *Claimant) {
	for _, k := range c.startProbes(session, alive) {
		k.Conn.Probe()
	}
}

// Len returns the number of claims.
func (c *Claims) Len() int64 { return c.count.Load() }
