package listing

import (
	"bytes"
	"fmt"
	"iter"
	"math"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/engine/serve"
	"github.com/sluice-relay/sluice/engine/session"
	"github.com/sluice-relay/sluice/engine/share"
	"github.com/sluice-relay/sluice/engine/stream"
	"github.com/sluice-relay/sluice/internal/aep/control"
	"github.com/sluice-relay/sluice/internal/aep/entry"
	"github.com/sluice-relay/sluice/internal/aep/hub"
	"github.com/sluice-relay/sluice/internal/aep/store"
	"github.com/sluice-relay/sluice/internal/aep/summary"
	"github.com/sluice-relay/sluice/internal/auth"
	"github.com/sluice-relay/sluice/internal/lib/chanlock"
)

// Limits of queries (R60).
const (
	maxQueryBytes  = 8 << 20  // of one response
	maxUnsentBytes = 64 << 20 // of the responses of one Queue
	maxQueries     = 256      // running or waiting in one Queue
	maxLists       = 4        // of each kind, running in one Queue; each keeps a page in memory
	// entriesPerLock is how many entries a query copies from a session buffer before it
	// releases the buffer's lock, which ingest also needs.
	entriesPerLock = 128
)

// Queries lists sessions and their events. Only one query reads memory at a time, and queries
// use neither the shared job pool nor the shared memory budget. So dashboards cannot starve
// publishers or the relay's other protocols. Any goroutine.
type Queries struct {
	// Immutable after construction.
	hub    *hub.Hub
	store  *store.Store
	router *control.Router

	turns *share.Turns // a slot is taken after a Queue's mu

	queues sync.Map // by *hub.Fleet, which is nil for plain tokens, or by observersKey
}

// NewQueries returns the queries of a node.
func NewQueries(h *hub.Hub, s *store.Store, r *control.Router) *Queries {
	q := &Queries{hub: h, store: s, router: r, turns: share.NewTurns(1, h.HeldNoter(hub.HeldForQueries))}
	h.AddTable(&hub.Table{Name: "lists", Effect: "the next list of sessions takes longer", Bytes: q.cachedBytes, TrimTo: q.dropCache})
	h.OnErase(func(e hub.Erasure) {
		if e.Fleet != nil {
			q.forget(e.Fleet)
		}
	})
	h.OnRetire(q.forget)
	return q
}

// forget drops what is kept for a Fleet that has left the hub.
func (s *Queries) forget(f *hub.Fleet) {
	s.queues.Delete(f)
	s.dropCache(nil, 0) // of the readers of all fleets
}

// Queue holds the queries of one fleet, so that no fleet uses up another's limits.
type Queue struct {
	fleet   string // "" for readers of all fleets
	pending atomic.Int64
	unsent  *share.Budget
	cache   atomic.Pointer[listCache] // of the latest list, or nil

	// Each kind of long query (a session's events, a list of sessions without since, and one with
	// since) has its own lock or semaphore, so that it never waits for a query of another kind to
	// finish. A query takes at most one of these, and takes it before mu.
	reading                chanlock.Mutex // held while a session's events are read
	plainLists, sinceLists chan struct{}  // semaphores

	mu chanlock.Mutex // held while a query reads memory, never on a loop
	// Guarded by mu.
	turn *share.Turn // of the query that holds mu
}

// Query holds the parameters that both routes take.
type Query struct {
	Grant   *auth.Grant
	Fleets  []*hub.Fleet
	Filter  *aep.Filter
	Ceiling aep.Ceiling
	Count   int
	Bytes   int       // at which a page stops, if it is from 1 to maxQueryBytes
	Resume  PageToken // zero for the first page
}

// byteLimit returns the size at which a page stops, given the one that was asked for (R4240).
func byteLimit(asked int) int {
	if asked < 1 {
		return maxQueryBytes
	}
	return min(asked, maxQueryBytes)
}

// fleetText returns the JSON member that names f, or "" for the default fleet.
func fleetText(f *hub.Fleet) string {
	if f.Name == auth.DefaultFleet {
		return ""
	}
	return `,"fleet":` + strconv.Quote(f.Name)
}

// flagText returns a JSON member that is true, or else "".
func flagText(name string, isSet bool) string {
	if !isSet {
		return ""
	}
	return `,"` + name + `":true`
}

// held returns the entries in a session's buffer that match the filter, in order. It reuses
// buf. Packed entries are borrowed from l.
func (s *Queries) held(l *session.Lender, buf []*stream.Entry, f *hub.Fleet, name string, filter *aep.Filter) []*stream.Entry {
	replay, _, _ := f.Buffers.Start(name, summary.BeforeAll, s.hub.Events.Next())
	entries := buf[:0]
	for gap, done := false, false; !done; {
		read := len(entries)
		if entries, gap, _, done = f.Buffers.Borrow(l, &replay, entries, entriesPerLock, math.MaxInt); gap {
			entries = entries[read:] // the earlier ones have been trimmed too
		}
	}
	return slices.DeleteFunc(entries, func(e *stream.Entry) bool { return !filter.Match(entry.EventOf(e)) })
}

// page collects the elements of a JSON array, within a count and a size.
type page struct {
	limit, size int
	askedBytes  int // as Query.Bytes
	items       [][]byte
	more        bool // an element did not fit
}

// add reports whether item fits. The first one always does.
func (p *page) add(item []byte) bool {
	p.size += len(item)
	tooLarge := len(p.items) > 0 && p.size > byteLimit(p.askedBytes)
	p.more = len(p.items) == p.limit || tooLarge
	if !p.more {
		p.items = append(p.items, item)
	}
	return !p.more
}

func (p *page) join() []byte { return bytes.Join(p.items, []byte(",")) }

// observersKey is the map key of the Queue for queries by grants that observe all fleets. These get
// a queue of their own, so that they cannot use up the query limits of the operator's plain
// (unnamed, all-fleets) token (R672).
type observersKey struct{}

// QueueOf returns the queue for g's queries. The error is a message for the client.
func (s *Queries) QueueOf(g *auth.Grant) (_ *Queue, err error) {
	var f *hub.Fleet
	var name string
	if !g.AllFleets {
		name = g.Fleet
		if f, err = s.hub.Fleet(g.Fleet); err != nil {
			return nil, err
		}
	}
	var key any = f
	if g.AllFleets && !g.IsPlain() {
		key = observersKey{}
	}
	queue, _ := s.queues.LoadOrStore(key, &Queue{
		fleet: name, unsent: serve.NewBudget(s.hub.Memory.Fit(maxUnsentBytes)),
		plainLists: make(chan struct{}, maxLists), sinceLists: make(chan struct{}, maxLists),
	})
	if f != nil && f.HasLeft() { // a late query must not keep the fleet in memory
		s.queues.Delete(f)
	}
	return queue.(*Queue), nil
}

// Enter counts a query as pending until Leave is called. The error is a message for the
// client.
func (queue *Queue) Enter() error {
	if queue.pending.Add(1) > maxQueries {
		queue.Leave()
		return fmt.Errorf("more than %d session queries are waiting (fixed limit)", maxQueries)
	}
	return nil
}

// Leave ends a query.
func (queue *Queue) Leave() { queue.pending.Add(-1) }

// BeginList waits until the queue may build another page of what has changed since a time.
func (queue *Queue) BeginList() (end func()) {
	queue.sinceLists <- struct{}{}
	return func() { <-queue.sinceLists }
}

// Count returns how many queries are running or waiting in the queue.
func (queue *Queue) Count() int64 { return queue.pending.Load() }

// Hold counts a response as unsent until release is called. The error is a message for
// the client.
func (queue *Queue) Hold(bytes int) (release func(), err error) {
	size := min(int64(bytes), queue.unsent.LimitBytes()) // one event may be larger
	if !queue.unsent.Take(size) {
		return nil, fmt.Errorf("unread responses to session queries exceed %d bytes (fixed limit)", queue.unsent.LimitBytes())
	}
	return func() { queue.unsent.Give(size) }, nil
}

// InTurn waits until no other query is reading memory, and then calls read with queue.mu held.
// During a shutdown it does not call read. A long read must call queue.turn.Yield often, so
// that other fleets' queries can run.
func (s *Queries) InTurn(queue *Queue, read func()) {
	s.takeTurn(queue, func() {
		if !s.store.IsShut() {
			read()
		}
	})
}

func (s *Queries) takeTurn(queue *Queue, read func()) {
	queue.mu.Lock()
	defer queue.mu.Unlock()
	s.turns.Do(queue.fleet, func(turn *share.Turn) {
		queue.turn = turn
		read()
	})
}

// inSlices calls read with the exclusive right to read memory (a turn), like InTurn, but lets other
// queries of the same fleet run in between (R3243). read must call pause often. A fleet can have
// only one turn in progress, so yielding within a turn would let only other fleets run. Instead,
// read runs as a coroutine: once its time slice is over, pause ends the turn and continues in a new
// one.
func (s *Queries) inSlices(queue *Queue, read func(pause func())) {
	resume, stop := iter.Pull(func(endTurn func(struct{}) bool) {
		if s.store.IsShut() {
			return
		}
		began := time.Now()
		read(func() {
			if queue.Count() > 1 && time.Since(began) >= share.Slice {
				endTurn(struct{}{})
				began = time.Now()
			}
			queue.turn.Yield()
		})
	})
	defer stop()
	for more := true; more; {
		s.takeTurn(queue, func() { _, more = resume() })
	}
}
