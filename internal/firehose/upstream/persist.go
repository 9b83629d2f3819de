package upstream

import (
	"errors"
	"fmt"

	"github.com/sluice-relay/sluice/internal/firehose/state"
)

// persist writes the previous snapshot and takes a new one every half interval,
// until Stop.
func (m *Manager) persist() {
	defer close(m.done)
	for {
		select {
		case <-m.cfg.After(m.cfg.Persist / 2):
		case <-m.closing:
			return
		}
		m.tick()
	}
}

// tick is one step of persist. A failed batch is retried at the next tick, and
// no snapshot is taken until it is written (F63).
func (m *Manager) tick() {
	err := m.followDecisions()
	m.writing.Lock()
	defer m.writing.Unlock()
	err = errors.Join(err, m.saveHostsWriting())
	if !m.inGrace() {
		if applied := m.applyWriting(); applied != nil {
			err = applied
		} else {
			m.snapshotWriting()
		}
	}
	m.noteWrite(err)
}

// inGrace reports whether it is too early after the start to store cursors. Readers
// never wait for that.
func (m *Manager) inGrace() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.cfg.Now().Before(m.graceEnd) && !m.repos.halfFull()
}

// writeAll writes all unstored state, at a clean stop.
func (m *Manager) writeAll() error {
	m.writing.Lock()
	defer m.writing.Unlock()
	if err := m.saveHostsWriting(); err != nil {
		m.noteWrite(err)
		return fmt.Errorf("upstream: storing a host: %w", err)
	}
	for range 2 {
		err := m.applyWriting()
		m.noteWrite(err)
		if err != nil {
			return fmt.Errorf("upstream: storing cursors: %w", err)
		}
		m.snapshotWriting()
	}
	return nil
}

// snapshotWriting copies the changed cursors and repositories into the empty
// pending batch (UPSTREAM-3). The caller holds writing.
func (m *Manager) snapshotWriting() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.pending.Repos = m.repos.snapshot(m.pending.Repos[:0])
	m.pending.Cursors = m.pending.Cursors[:0]
	for _, h := range m.hosts {
		if h.moved {
			h.moved = false
			m.pending.Cursors = append(m.pending.Cursors, state.HostCursor{ID: h.row.ID, LastSeq: h.lastSeq, AccountCount: h.accounts})
		}
	}
}

// applyWriting stores the pending batch, if any, and keeps it after an error.
// The caller holds writing.
func (m *Manager) applyWriting() error {
	if len(m.pending.Repos)+len(m.pending.Cursors) == 0 {
		return nil
	}
	if err := m.cfg.Store.Apply(m.pending); err != nil {
		return err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.writes++
	for _, cursor := range m.pending.Cursors {
		h := m.byID[cursor.ID]
		h.row.LastSeq, h.row.AccountCount = cursor.LastSeq, cursor.AccountCount
	}
	m.repos.written()
	clear(m.pending.Repos)
	m.pending = state.Batch{Repos: m.pending.Repos[:0], Cursors: m.pending.Cursors[:0]}
	return nil
}

// noteWrite counts a failed write, and logs when writes start failing or
// recover.
func (m *Manager) noteWrite(err error) {
	m.mu.Lock()
	changed := m.storeFailing != (err != nil)
	m.storeFailing = err != nil
	if err != nil {
		m.writeFailures++
	}
	m.mu.Unlock()
	switch {
	case !changed:
	case err != nil:
		m.cfg.Log.Error("upstream state cannot be stored, trying again", "error", err)
	default:
		m.cfg.Log.Info("upstream state can be stored again")
	}
}

// notePublish is like noteWrite, for publishes.
func (m *Manager) notePublish(host string, err error) {
	if err == nil && !m.publishFailing.Load() {
		return
	}
	if err != nil {
		m.publishFailures.Add(1)
	}
	switch was := m.publishFailing.Swap(err != nil); {
	case was == (err != nil):
	case err != nil:
		m.cfg.Log.Error("upstream frame cannot be published, trying again", "host", host, "error", err)
	default:
		m.cfg.Log.Info("upstream frames can be published again")
	}
}
