package historytest

import (
	"context"
	"math"
	"sync"
	"time"

	"github.com/sluice-relay/sluice/internal/aep/history"
)

// Disk is a history.FleetLog in memory whose commits take time. Use it on a simulated clock.
type Disk struct {
	*Memory

	mu sync.Mutex
	// Guarded by mu.
	sync, perEvent time.Duration
	work           time.Duration
	commits        [][]history.NewBatch
}

var _ history.FleetLog = (*Disk)(nil)

// NewDisk returns an empty log. See SetSpeed for the arguments.
func NewDisk(sync, perEvent time.Duration) *Disk {
	return &Disk{Memory: NewMemory(), sync: sync, perEvent: perEvent}
}

// SetSpeed says how long later commits wait, and how long they work for each event.
func (d *Disk) SetSpeed(sync, perEvent time.Duration) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.sync, d.perEvent = sync, perEvent
}

// Commits returns the batches of each successful commit.
func (d *Disk) Commits() [][]history.NewBatch {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.commits
}

// AppendEach implements history.MultiLog. Memory's faults apply to each batch.
func (d *Disk) AppendEach(ctx context.Context, batches []history.NewBatch) (last uint64, err error) {
	events := 0
	for _, b := range batches {
		for _, part := range b.Parts {
			records, _ := history.Unpack(part.Data)
			events += len(records)
		}
	}
	d.mu.Lock()
	d.work = time.Duration(events) * d.perEvent
	took := d.sync + d.work
	d.mu.Unlock()
	select {
	case <-time.After(took):
	case <-ctx.Done():
	}
	for _, b := range batches {
		if last, err = d.Append(ctx, b.ID, b.Parts); err != nil {
			return 0, err
		}
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.commits = append(d.commits, batches)
	return last, nil
}

// AppendWork implements history.FleetLog.
func (d *Disk) AppendWork() time.Duration {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.work
}

// CommitBytes implements history.MultiLog.
func (*Disk) CommitBytes() int64 { return math.MaxInt64 }

// FollowPast implements history.FleetLog. Trims leave no holes.
func (d *Disk) FollowPast(ctx context.Context, from uint64, deliver func(uint64, [][]byte) error, _ func(history.Hole) error) error {
	return d.Follow(ctx, from, deliver)
}
