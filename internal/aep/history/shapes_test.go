package history_test

import (
	"context"
	"maps"
	"math"
	"path"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/aep/history"
)

// shapes give a plain log the abilities of each log that is deployed. Every node has a
// checkpoint of its own, so a new one reads the whole log.
var shapes = map[string]func(history.Log) history.Log{
	"file":    func(log history.Log) history.Log { return fileShape{log, new(checkpoint)} },
	"cluster": func(log history.Log) history.Log { return clusterShape{log, new(checkpoint)} },
}

// shaped returns the log in the shape after which simulate has named the test.
func shaped(t *testing.T, log history.Log) history.Log { return shapes[path.Base(t.Name())](log) }

var (
	_ history.FleetLog    = fileShape{}
	_ history.Catalog     = fileShape{}
	_ history.Checkpoints = clusterShape{}
	_ history.BucketLog   = clusterShape{}
	_ history.BeatingLog  = clusterShape{}
	_ history.Deriver     = (*node)(nil)
	_ history.CommitSink  = (*node)(nil)
)

// checkpoint implements history.Checkpoints in memory.
type checkpoint struct {
	mu    sync.Mutex
	items map[history.ItemKey]history.Item
}

func (*checkpoint) Turn() history.Turn { return history.SaveChanges }
func (*checkpoint) Overtaken() bool    { return false }

func (c *checkpoint) Load(context.Context) ([]history.Item, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Collect(maps.Values(c.items)), nil
}

func (c *checkpoint) Save(_ context.Context, p history.Part) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.items == nil {
		c.items = map[history.ItemKey]history.Item{}
	}
	for _, it := range p.Items {
		c.items[it.ItemKey] = it
		if it.Data == nil {
			delete(c.items, it.ItemKey)
		}
	}
	return nil
}

// fileShape has the abilities of SQLite. Its trims leave no holes.
type fileShape struct {
	history.Log
	*checkpoint
}

func (l fileShape) AppendEach(ctx context.Context, batches []history.NewBatch) (last uint64, err error) {
	for _, b := range batches {
		if last, err = l.Append(ctx, b.ID, b.Parts); err != nil {
			break
		}
	}
	return last, err
}

func (fileShape) CommitBytes() int64        { return math.MaxInt64 }
func (fileShape) AppendWork() time.Duration { return 0 }

func (l fileShape) FollowPast(ctx context.Context, from uint64, deliver func(uint64, [][]byte) error, _ func(history.Hole) error) error {
	return l.Follow(ctx, from, deliver)
}

func (l fileShape) Clear(context.Context, uint64) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	clear(l.items)
	return nil
}

func (l fileShape) Get(key history.ItemKey) (history.Item, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.items[key], nil
}

func (fileShape) SaveFailed()                                      {}
func (fileShape) SaveWait() time.Duration                          { return 0 }
func (fileShape) AllUsage(func(history.Item)) error                { return nil }
func (fileShape) Usage(_, _, _ string, _ func(history.Item)) error { return nil }
func (fileShape) HasSummary(_, _, _ string) (bool, error)          { return false, nil }
func (fileShape) SummaryBytes() (map[string]int64, error)          { return nil, nil }

func (fileShape) Summaries(string, uint8, history.Cursor, int) ([]history.Item, error) {
	return nil, nil
}

func (fileShape) Oldest(string, uint8, history.Cursor, int) ([]history.Item, error) { return nil, nil }

// clusterShape has the abilities of a cluster that lacks the permission for its bucket.
type clusterShape struct {
	history.Log
	*checkpoint
}

func (clusterShape) Bucket() history.Bucket { return nil }

func (l clusterShape) StopBeating(ctx context.Context) (uint64, error) {
	state, err := l.State(ctx)
	return state.Last, err
}

// stateless gives a sink the abilities of the relay's, with nothing to save.
type stateless struct{}

func (stateless) Open(context.Context, history.Start) (*history.Salvage, error) { return nil, nil }
func (stateless) SyncBucket(context.Context, history.Bucket, bool) error        { return nil }
func (stateless) SettleUsage()                                                  {}
func (stateless) FleetUsageItems(string) []history.Item                         { return nil }
func (stateless) UsageItems(bool) []history.Item                                { return nil }
func (stateless) Cut(bool) ([]byte, []history.ItemKey)                          { return nil, nil }
func (stateless) Item(key history.ItemKey) history.Item                         { return history.Item{ItemKey: key} }
func (stateless) Saved(history.Item)                                            {}
func (stateless) Discard()                                                      {}
func (stateless) Upkeep() bool                                                  { return false }
func (stateless) MayRest() bool                                                 { return true }
func (stateless) Committed(history.CommitReport)                                {}
