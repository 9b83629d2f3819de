package upstream

import (
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
)

// counts has a host's counters. The labels come from fixed sets, so the maps
// are bounded. Safe for concurrent use.
type counts struct {
	frames, published, infos atomic.Int64

	mu sync.Mutex
	// Guarded by mu.
	dropped, tolerated, mismatches, failures, gaps map[string]int64
}

func (c *counts) drop(reason string) { c.add(&c.dropped, reason) }

func (c *counts) tolerate(reason string) { c.add(&c.tolerated, reason) }

func (c *counts) mismatch(word string) { c.add(&c.mismatches, word) }

func (c *counts) failure(reason string) { c.add(&c.failures, reason) }

func (c *counts) gap(reason string) { c.add(&c.gaps, reason) }

func (c *counts) add(words *map[string]int64, word string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if *words == nil {
		*words = map[string]int64{}
	}
	(*words)[word]++
}

// HostStats describes one host. Counts are totals since the start.
type HostStats struct {
	Hostname  string
	Status    string
	Listed    bool // in Config.Upstreams
	Connected bool

	LastSeq       int64 // the host's last processed number, or -1
	StoredSeq     int64 // the stored cursor (F63)
	AccountCount  int64
	FailuresInRow int    // since the last connection that worked (F78)
	LastError     string // of the last failure, even if the host has recovered

	Frames     int64            // messages received, including refused ones
	Published  int64            // passed on with a new number
	Infos      int64            // #info frames (F62)
	Dropped    map[string]int64 // frames, by reason: codec/firehose's and those of F60, F64, F67
	Tolerated  map[string]int64 // invalid frames that were not dropped for it (F75)
	Mismatches map[string]int64 // published commits that did not fit the stored state (F64)
	Failures   map[string]int64 // connections and attempts, by reason
	Gaps       map[string]int64 // told to the consumers, by reason (F72)
}

// Stats is a snapshot of a Manager.
type Stats struct {
	Hosts []HostStats // by name

	Repos           int   // repositories in memory
	NotStored       int   // repositories with unstored changes (UPSTREAM-4)
	Waits           int64 // times that a reader waited for cache room
	Writes          int64 // batches that were stored
	WriteFailures   int64
	PublishFailures int64 // failed attempts
}

// Stats returns a snapshot. The maps in it are the caller's. It does no I/O and
// waits for none.
func (m *Manager) Stats() Stats {
	m.mu.Lock()
	s := Stats{
		Repos: len(m.repos.entries), NotStored: len(m.repos.dirty) + len(m.repos.pending), Waits: m.waits,
		Writes: m.writes, WriteFailures: m.writeFailures, PublishFailures: m.publishFailures.Load(),
		Hosts: make([]HostStats, 0, len(m.hosts)),
	}
	hosts := slices.Collect(maps.Values(m.hosts))
	for _, h := range hosts {
		s.Hosts = append(s.Hosts, HostStats{
			Hostname: h.name, Status: h.row.Status, Listed: h.listed, Connected: h.connected.Load(),
			LastSeq: h.lastSeq, StoredSeq: h.row.LastSeq, AccountCount: h.accounts, FailuresInRow: h.failuresInRow,
			LastError: h.lastError,
		})
	}
	m.mu.Unlock()
	for i, h := range hosts {
		to := &s.Hosts[i]
		to.Frames = h.counts.frames.Load()
		to.Published = h.counts.published.Load()
		to.Infos = h.counts.infos.Load()
		h.counts.mu.Lock()
		to.Dropped = maps.Clone(h.counts.dropped)
		to.Tolerated = maps.Clone(h.counts.tolerated)
		to.Mismatches = maps.Clone(h.counts.mismatches)
		to.Failures = maps.Clone(h.counts.failures)
		to.Gaps = maps.Clone(h.counts.gaps)
		h.counts.mu.Unlock()
	}
	slices.SortFunc(s.Hosts, func(x, y HostStats) int { return strings.Compare(x.Hostname, y.Hostname) })
	return s
}
