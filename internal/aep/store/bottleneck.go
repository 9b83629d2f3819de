package store

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluice-relay/sluice/internal/aep/history"
)

// Bottleneck says what holds publishers back.
type Bottleneck uint8

// The bottlenecks.
const (
	NoBottleneck Bottleneck = iota // no fleet is held
	CPUBottleneck
	LogBottleneck // the disk, or NATS
)

// busyFraction is the part of a second that must be work for the CPU to count as the limit.
const busyFraction = 0.6

// bottleneckMeter finds the bottleneck of each second. Any goroutine.
type bottleneckMeter struct {
	paced atomic.Bool // in this second, a fleet has waited for its subscribers

	mu sync.Mutex // nothing is locked under it
	// Guarded by mu.
	since            time.Time
	work             time.Duration // of the commits since then
	commits, holding int           // how many those are, and how many of them ended while a fleet was held
	latest           Bottleneck
}

// noteCommit records one commit to the history, for the estimate of what limits throughput.
// c.Work must already include the time that publishers spent waiting for the event loops. holds
// says whether any fleet is waiting because it has too many events in progress.
func (m *bottleneckMeter) noteCommit(c history.CommitReport, holds bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.commits++
	if holds {
		m.holding++
	}
	m.work += c.Work - c.LogWork
}

// endSecond determines what limited publishing in the past second. If fleets were waiting
// during most commits, that is the CPU if the relay was busy, and otherwise the history's
// storage: either commits have reached their maximum size, or NATS syncs each batch of a commit
// separately. A stalled commit always counts against the storage.
func (m *bottleneckMeter) endSecond(stalled bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	now := time.Now()
	held := m.holding > m.commits/2 // a single burst does not count
	paced := m.paced.Swap(false)
	isBusy := paced || m.work.Seconds() >= busyFraction*now.Sub(m.since).Seconds()
	switch {
	case stalled, held && !isBusy:
		m.latest = LogBottleneck
	case held, paced:
		m.latest = CPUBottleneck
	default:
		m.latest = NoBottleneck
	}
	m.since, m.work = now, 0
	m.commits, m.holding = 0, 0
}

// IngestState describes a history's commits for the operator.
type IngestState struct {
	CommitWait time.Duration // for the disk or for NATS; the median of the latest commits
	Window     int           // how many events a fleet may have under way
	Bottleneck Bottleneck    // of the last second
}

// IngestState is meaningful only with a history.
func (s *Store) IngestState() IngestState {
	a := &s.admission
	a.bottleneck.mu.Lock()
	defer a.bottleneck.mu.Unlock()
	return IngestState{time.Duration(a.sizing.wait.Load()), a.sizing.window(a.isShared()), a.bottleneck.latest}
}
