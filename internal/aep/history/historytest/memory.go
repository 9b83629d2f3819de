package historytest

import (
	"cmp"
	"context"
	"crypto/rand"
	"slices"
	"sync"

	"github.com/sluice-relay/sluice/internal/aep/history"
)

// Memory is a history.Log that several journals may share. Set its fields
// before the first use.
type Memory struct {
	CarriesTransient bool
	MaxPartBytes     int

	mu             sync.Mutex
	changed        chan struct{}
	boot           string
	known          map[context.Context]string // the boot id that each caller of State saw
	batches        [][]history.Group          // by number - 1
	ids            map[string]uint64
	trimmed        uint64
	holds, lagging int
	faults         []fault
}

type fault struct {
	err    error
	stored bool
}

// NewMemory returns an empty log.
func NewMemory() *Memory {
	m := &Memory{changed: make(chan struct{}), known: map[context.Context]string{}}
	m.Replace()
	return m
}

func (m *Memory) change(f func()) {
	m.mu.Lock()
	defer m.mu.Unlock()
	f()
	close(m.changed)
	m.changed = make(chan struct{})
}

// wait calls ready under the lock after each change, until it returns true.
func (m *Memory) wait(ctx context.Context, ready func() bool) error {
	for ctx.Err() == nil {
		m.mu.Lock()
		ok, changed := ready(), m.changed
		m.mu.Unlock()
		if ok {
			return nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
		}
	}
	return ctx.Err()
}

// Hold blocks appends until release is called.
func (m *Memory) Hold() (release func()) { return m.raise(&m.holds) }

// Lag blocks followers until release is called.
func (m *Memory) Lag() (release func()) { return m.raise(&m.lagging) }

func (m *Memory) raise(count *int) (lower func()) {
	m.change(func() { *count++ })
	return sync.OnceFunc(func() { m.change(func() { *count-- }) })
}

// Fail makes one more append return err, with or without storing its batch.
func (m *Memory) Fail(err error, stored bool) {
	m.change(func() { m.faults = append(m.faults, fault{err, stored}) })
}

// Trim removes all batches, as retention would.
func (m *Memory) Trim() { m.change(func() { m.trimmed = uint64(len(m.batches)) }) }

// TrimTo removes the batches up to a number.
func (m *Memory) TrimTo(number uint64) { m.change(func() { m.trimmed = max(m.trimmed, number) }) }

// SetBack removes the batches after a number, as restoring a copy would.
func (m *Memory) SetBack(number uint64) { m.change(func() { m.batches = m.batches[:number] }) }

// Damage makes a batch unreadable.
func (m *Memory) Damage(number uint64) {
	m.change(func() { m.batches[number-1] = []history.Group{{}} })
}

// Replace starts an empty log with a new boot id.
func (m *Memory) Replace() {
	m.change(func() {
		m.boot = rand.Text()
		m.batches = nil
		m.ids = map[string]uint64{}
		m.trimmed = 0
	})
}

// Batches returns what the log holds.
func (m *Memory) Batches() [][]history.Group {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.Clone(m.batches[m.trimmed:])
}

// Append implements history.Log.
func (m *Memory) Append(ctx context.Context, id string, parts []history.Group) (last uint64, err error) {
	if err := m.wait(ctx, func() bool { return m.holds == 0 }); err != nil {
		return 0, err
	}
	for _, part := range parts {
		if m.MaxPartBytes > 0 && len(part.Data) > m.MaxPartBytes {
			return 0, history.ErrRejected
		}
	}
	m.change(func() {
		outcome := fault{stored: true}
		if len(m.faults) > 0 {
			outcome, m.faults = m.faults[0], m.faults[1:]
		}
		if outcome.stored && m.ids[id] == 0 {
			m.batches = append(m.batches, slices.Clone(parts))
			m.ids[id] = uint64(len(m.batches))
		}
		if err = outcome.err; err == nil {
			last = m.ids[id]
		}
	})
	return last, err
}

// Follow implements history.Log. A follower is known by its context: it gets
// ErrReplaced if the log was replaced since State was called with that context.
func (m *Memory) Follow(ctx context.Context, from uint64, deliver func(uint64, [][]byte) error) error {
	m.mu.Lock()
	boot, first := cmp.Or(m.known[ctx], m.boot), m.trimmed+1
	m.mu.Unlock()
	if from == 0 && first > 1 {
		if err := deliver(first-1, nil); err != nil {
			return err
		}
	}
	for number := cmp.Or(from, first); ; number++ {
		parts, err := m.read(ctx, boot, number)
		if err == nil {
			err = deliver(number, parts)
		}
		if err != nil {
			return err
		}
	}
}

func (m *Memory) read(ctx context.Context, boot string, number uint64) (parts [][]byte, err error) {
	ended := m.wait(ctx, func() bool {
		switch {
		case m.lagging > 0:
			return false
		case m.boot != boot:
			err = history.ErrReplaced
		case number <= m.trimmed:
			err = history.ErrLost
		case number > uint64(len(m.batches)):
			return false
		default:
			for _, part := range m.batches[number-1] {
				parts = append(parts, part.Data)
			}
		}
		return true
	})
	return parts, cmp.Or(ended, err)
}

// Read implements history.Log.
func (m *Memory) Read(_ context.Context, from, to uint64, maxBytes int) (history.Slice, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	s := history.Slice{First: m.trimmed + 1, Next: max(from, m.trimmed+1)}
	for bytes := 0; s.Next <= min(to, uint64(len(m.batches))) && bytes < maxBytes; s.Next++ {
		b := history.Batch{Number: s.Next}
		for _, part := range m.batches[s.Next-1] {
			b.Parts, bytes = append(b.Parts, part.Data), bytes+len(part.Data)
		}
		s.Batches = append(s.Batches, b)
	}
	return s, nil
}

// State implements history.Log.
func (m *Memory) State(ctx context.Context) (history.State, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.known[ctx] = m.boot
	return history.State{
		Boot: m.boot, First: m.trimmed + 1, Last: uint64(len(m.batches)),
		MaxPartBytes: m.MaxPartBytes, CarriesTransient: m.CarriesTransient,
	}, nil
}

// Close does nothing, so the log outlives a node.
func (m *Memory) Close() error { return nil }
