package upstream

import (
	"context"

	"github.com/sluice-relay/sluice/internal/firehose/state"
)

// entry is a cached repository. It is in the LRU list only while it is neither
// dirty nor pending.
type entry struct {
	repo       state.Repo
	dirty      bool // changed since the last snapshot
	pendingAt  int  // index in the pending batch, or -1
	dropLogged bool // the log has said that its commits are dropped
	prev, next *entry
}

func (e *entry) clean() bool { return !e.dirty && e.pendingAt < 0 }

// cache is an LRU cache of repositories that never evicts unstored entries
// (UPSTREAM-4). Guarded by the Manager's mu.
type cache struct {
	maxCount, maxDirty int

	entries map[string]*entry // by DID
	dirty   []*entry
	pending []*entry // in the order of the batch
	used    entry    // sentinel of the LRU list; the most recent entry follows it
	roomy   chan struct{}
}

func newCache(maxCount, maxDirty int) cache {
	return cache{maxCount: maxCount, maxDirty: maxDirty, entries: map[string]*entry{}, roomy: make(chan struct{})}
}

// find returns a repository and marks it as recently used.
func (c *cache) find(did []byte) (state.Repo, bool) {
	e := c.entries[string(did)]
	if e == nil {
		return state.Repo{}, false
	}
	if e.clean() {
		c.unlink(e)
		c.link(e)
	}
	return e.repo, true
}

// load adds a row that was read from the store.
func (c *cache) load(repo state.Repo) {
	if c.entries[repo.DID] != nil {
		return
	}
	e := &entry{repo: repo, pendingAt: -1}
	c.entries[repo.DID] = e
	c.link(e)
	c.evict()
}

// put records a repository's new state and returns its previous host.
func (c *cache) put(repo state.Repo) (before int64) {
	e := c.entries[repo.DID]
	switch {
	case e == nil:
		e = &entry{pendingAt: -1}
		c.entries[repo.DID] = e
	case e.clean():
		c.unlink(e)
	}
	before = e.repo.HostID
	e.repo, e.dropLogged = repo, false
	if !e.dirty {
		e.dirty = true
		c.dirty = append(c.dirty, e)
	}
	c.evict()
	return before
}

// full reports whether the unstored entries have reached their limit.
func (c *cache) full() bool { return len(c.dirty)+len(c.pending) >= c.maxDirty }

func (c *cache) halfFull() bool { return len(c.dirty)+len(c.pending) >= (c.maxDirty+1)/2 }

// snapshot appends the dirty entries to rows and marks them pending.
func (c *cache) snapshot(rows []state.Repo) []state.Repo {
	c.pending, c.dirty = c.dirty, c.pending[:0]
	for i, e := range c.pending {
		e.dirty, e.pendingAt = false, i
		rows = append(rows, e.repo)
	}
	return rows
}

// written is called once the pending batch is stored.
func (c *cache) written() {
	for _, e := range c.pending {
		e.pendingAt = -1
		if e.clean() {
			c.link(e)
		}
	}
	clear(c.pending)
	c.pending = c.pending[:0]
	c.evict()
	close(c.roomy)
	c.roomy = make(chan struct{})
}

func (c *cache) link(e *entry) {
	if c.used.next == nil {
		c.used.next, c.used.prev = &c.used, &c.used
	}
	e.prev, e.next = &c.used, c.used.next
	e.prev.next, e.next.prev = e, e
}

func (c *cache) unlink(e *entry) {
	e.prev.next, e.next.prev = e.next, e.prev
	e.prev, e.next = nil, nil
}

// evict removes the least recently used clean entries.
func (c *cache) evict() {
	for len(c.entries) > c.maxCount && c.used.prev != nil && c.used.prev != &c.used {
		e := c.used.prev
		c.unlink(e)
		delete(c.entries, e.repo.DID)
	}
}

// repo returns a repository's state from the cache or the store. The caller
// holds the DID's stripe, which keeps the result current.
func (m *Manager) repo(did []byte) (state.Repo, bool, error) {
	m.mu.Lock()
	repo, found := m.repos.find(did)
	m.mu.Unlock()
	if found {
		return repo, true, nil
	}
	repo, found, err := m.cfg.Store.Repo(string(did))
	if err != nil || !found {
		return state.Repo{}, false, err
	}
	m.mu.Lock()
	m.repos.load(repo)
	m.mu.Unlock()
	return repo, true, nil
}

// advance atomically records a host's processed frame and, if it changed, the
// repository's state (UPSTREAM-1, UPSTREAM-3).
func (m *Manager) advance(h *host, seq int64, repo *state.Repo) {
	m.mu.Lock()
	defer m.mu.Unlock()
	h.lastSeq = seq
	h.moved = true
	h.failuresInRow = 0
	if repo == nil {
		return
	}
	before := m.repos.put(*repo)
	if before == repo.HostID {
		return
	}
	if old := m.byID[before]; old != nil && old.accounts > 0 {
		old.accounts--
		old.moved = true
	}
	if owner := m.byID[repo.HostID]; owner != nil {
		owner.accounts++
		owner.moved = true
	}
}

// waitForRoom blocks while the cache is full of unstored entries (UPSTREAM-4).
// It fails only if ctx ends.
func (m *Manager) waitForRoom(ctx context.Context) error {
	for waited := false; ; waited = true {
		m.mu.Lock()
		full, roomy := m.repos.full(), m.repos.roomy
		if full && !waited {
			m.waits++
		}
		m.mu.Unlock()
		if !full {
			return nil
		}
		select {
		case <-roomy:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}
