package historytest

import (
	"bytes"
	"cmp"
	"context"
	"maps"
	"sync"

	"github.com/sluice-relay/sluice/internal/aep/history"
)

// MemoryBucket is the store behind several nodes' history.Bucket. Any goroutine.
type MemoryBucket struct {
	mu sync.Mutex
	// Guarded by mu.
	values     map[history.ItemKey]value
	last       uint64 // the latest revision, which a restore does not take back
	generation int    // counts restores
	err        error
	maxItems   int   // the most items that it takes, while full is set
	full       error // see Fill
}

// value is a revision of an item. An erased one has no data.
type value struct {
	revision uint64
	data     []byte
}

// NewMemoryBucket returns an empty bucket.
func NewMemoryBucket() *MemoryBucket {
	return &MemoryBucket{values: map[history.ItemKey]value{}}
}

// Open returns a new node's handle.
func (m *MemoryBucket) Open() history.Bucket {
	return &bucketHandle{store: m, known: map[history.ItemKey]value{}, rewound: true}
}

// Delete makes the bucket anew.
func (m *MemoryBucket) Delete() { m.restore(map[history.ItemKey]value{}) }

// BackUp returns a function that takes the bucket back to its present state.
func (m *MemoryBucket) BackUp() (restore func()) {
	m.mu.Lock()
	defer m.mu.Unlock()
	backup := maps.Clone(m.values)
	return func() { m.restore(maps.Clone(backup)) }
}

func (m *MemoryBucket) restore(values map[history.ItemKey]value) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.values = values
	m.generation++
}

// Damage makes a stored item one that cannot be put together.
func (m *MemoryBucket) Damage(key history.ItemKey) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.values[key] = value{m.values[key].revision, []byte{}}
}

// Fail makes every Read and Write return err, until it is called with nil.
func (m *MemoryBucket) Fail(err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.err = err
}

// Fill makes every Write that would exceed the present number of items return err, until it is
// called with nil.
func (m *MemoryBucket) Fill(err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.full = err
	m.maxItems = m.countLocked()
}

func (m *MemoryBucket) countLocked() (items int) {
	for _, v := range m.values {
		if v.data != nil {
			items++
		}
	}
	return items
}

// bucketHandle is one node's view of a MemoryBucket.
type bucketHandle struct {
	store      *MemoryBucket
	known      map[history.ItemKey]value
	generation int
	rewound    bool
}

func (h *bucketHandle) Rewind() { h.rewound = true }

func (h *bucketHandle) Read(ctx context.Context) (items []history.Item, whole bool, err error) {
	m := h.store
	m.mu.Lock()
	defer m.mu.Unlock()
	if err := cmp.Or(ctx.Err(), m.err); err != nil {
		return nil, false, err
	}
	whole = h.rewound || h.generation != m.generation
	for key, v := range m.values {
		changed := v.revision != h.known[key].revision
		if (whole && v.data != nil) || (!whole && changed) {
			items = append(items, history.Item{ItemKey: key, Data: v.data})
		}
	}
	h.known = maps.Clone(m.values)
	h.generation = m.generation
	h.rewound = false
	return items, whole, nil
}

func (h *bucketHandle) Write(ctx context.Context, it history.Item) error {
	m := h.store
	m.mu.Lock()
	defer m.mu.Unlock()
	if err := cmp.Or(ctx.Err(), m.err); err != nil {
		return err
	}
	stored, exists := m.values[it.ItemKey]
	known := h.known[it.ItemKey]
	if stored.revision != known.revision && (exists || known.data != nil) {
		return history.ErrBehind
	}
	if it.Data == nil && stored.data == nil {
		return nil
	}
	if m.full != nil && stored.data == nil && m.countLocked() >= m.maxItems {
		return m.full
	}
	m.last++
	m.values[it.ItemKey] = value{m.last, bytes.Clone(it.Data)}
	h.known[it.ItemKey] = m.values[it.ItemKey]
	return nil
}
