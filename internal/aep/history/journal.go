package history

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/sluice-relay/sluice/engine/share"
	"github.com/sluice-relay/sluice/internal/lib/chanlock"
	"github.com/sluice-relay/sluice/internal/lib/memory"
)

// Defaults of Config.
const (
	DefaultWait        = 12 * time.Second
	DefaultBudgetBytes = 64 << 20
	defaultRetry       = 100 * time.Millisecond
)

// Errors of a Journal. Records that were being committed at ErrTimeout, ErrReplaced or
// ErrClosed may still be stored, all or none.
var (
	ErrFull    = errors.New("too much is waiting for the history")
	ErrTimeout = errors.New("the history did not answer in time")
	ErrClosed  = errors.New("the history is closed")
	ErrErased  = errors.New("the fleet was erased")
)

// Config configures a Journal. Only Log is required.
type Config struct {
	Log         Log
	Logger      *slog.Logger
	Wait        time.Duration // how long Submit and Barrier wait
	BudgetBytes int64         // memory for the records that wait
	Retry       time.Duration // pause after an error of the log
	Readers     int           // how many jobs of Schedule run at once; default 1
	// ReadsHeld is told when the jobs of a fleet that reads most have waited. It must not block.
	ReadsHeld  func(fleet string)
	Memory     memory.Plan // lowers the memory of the index and the cache
	CacheBytes int64       // memory for what Readers share
	// LiveEvents and LiveBytes are the size of the sink's live window, which bounds a commit.
	// Without them, a commit has the bytes of one batch.
	LiveEvents int
	LiveBytes  int64
}

// Stats is a snapshot of a Journal's gauges and counters.
type Stats struct {
	Applied      uint64 // the last number that the sink has
	WaitingBytes int64  // the part of the budget in use
	Batches      int64  // commits that this journal completed
	Records      int64  // records in those commits
	AppendErrors int64
	Timeouts     int64
	Refused      int64 // calls that returned ErrFull
	Resets       int64 // recoveries after the first
	Damaged      int64 // unreadable batches that were skipped
	DroppedEarly int64 // about how many events the log dropped before their age
	Saves        int64 // complete saves of the checkpoint
	SaveFailures int64
	SaveFailing  bool // the latest save has failed
	SyncFailing  bool // the latest sync with the bucket has failed
	BucketFull   bool // it has failed for lack of room
	HasBucket    bool
	Reach        time.Duration // the age of the youngest dropped event, at most State.MaxAge
	Overtaken    bool          // see Checkpoints.Overtaken
	Restoring    bool
	CommitTime   time.Duration // total duration of Batches
	StalledFor   time.Duration // age of the oldest commit in progress
}

// Journal batches submissions into a Log and follows the Log into a Sink. Its
// methods may be called from any goroutine; only Start, Erase and Close block.
// Callbacks run on the journal's goroutines and must not block.
type Journal struct {
	cfg      Config
	log      logAbilities
	budget   *share.Budget // of the records that wait, by fleet
	made     time.Time
	writer   uint64
	ctx      context.Context
	stop     context.CancelCauseFunc
	restored signal
	stopped  chan struct{}

	wakeWriter, wakeBarriers signal

	finishMu chanlock.Mutex // keeps the commits' callbacks in order; taken before sinkMu

	sinkMu chanlock.Mutex // serializes the calls of sink; taken before mu
	sink   Sink
	limits State  // guarded by sinkMu: as of the latest recovery
	placed Cursor // guarded by sinkMu: after the last stored record that sink was given

	// The sink again, or nil if it lacks that ability. Start sets them.
	deriver    Deriver
	commitSink CommitSink

	index  index
	ledger ledger
	jobs   *share.Turns
	saver  saver

	orders    sync.Map // by fleet, the *order of its waiting jobs
	cache     cache
	trimCheck trimCheck
	counts    readCounters
	meter     busyMeter

	mu      sync.Mutex
	state   State
	head    Cursor        // placed, as of stats.Applied
	longest time.Duration // see TakeLongestCommit
	stats   Stats
	queue   []*waiter
	due     bool        // the queue does not wait for shared
	shared  *time.Timer // ends the wait of the queue's first submission
	// sharedBytes is the size of the queue, while that is not due.
	sharedBytes int
	commits     []*commit   // in progress, oldest first
	wantedBytes int         // see LimitCommits
	barriers    []*waiter   // wait for the next reading of the log's last number
	asked       []*waiter   // wait for the current one
	expiry      *time.Timer // nil unless armed
	started     bool
	closing     bool
}

// New returns a Journal that does nothing until Start.
func New(cfg Config) *Journal {
	cfg.Logger = cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler))
	cfg.Wait = cmp.Or(cfg.Wait, DefaultWait)
	cfg.BudgetBytes = cmp.Or(cfg.BudgetBytes, DefaultBudgetBytes)
	cfg.Retry = cmp.Or(cfg.Retry, defaultRetry)
	cfg.Readers = cmp.Or(cfg.Readers, 1)
	j := &Journal{
		cfg:          cfg,
		log:          abilitiesOf(cfg.Log),
		made:         time.Now(),
		writer:       rand.Uint64(),
		restored:     make(signal, 1),
		stopped:      make(chan struct{}),
		wakeWriter:   make(signal, 1),
		wakeBarriers: make(signal, 1),
		stats:        Stats{Restoring: true},
		wantedBytes:  maxCommitBytes,
		budget:       share.NewBudget(cfg.BudgetBytes),
	}
	j.index.plan = cfg.Memory
	cacheBytes := cfg.Memory.Fit(cmp.Or(cfg.CacheBytes, DefaultCacheBytes))
	j.index.recentBytes = cacheBytes / segmentShare
	j.index.recent = newSegmentCache(j.index.recentBytes)
	j.cache.maxBytes = cacheBytes - j.index.recentBytes
	j.shared = time.NewTimer(SharedWait)
	j.shared.Stop()
	j.saver.wake = make(signal, 1)
	j.saver.ended = make(signal, 1)
	j.jobs = share.NewTurns(cfg.Readers, cfg.ReadsHeld)
	j.ctx, j.stop = context.WithCancelCause(context.Background())
	return j
}

// Start reads the log back into sink and returns when that is complete. ctx
// bounds only this call. After an error the journal has stopped.
func (j *Journal) Start(ctx context.Context, sink Sink) error {
	j.mu.Lock()
	j.sink, j.started = sink, true
	j.deriver, _ = sink.(Deriver)
	j.commitSink, _ = sink.(CommitSink)
	j.mu.Unlock()
	go j.run()
	select {
	case <-j.restored:
		return nil
	case <-j.stopped:
		return context.Cause(j.ctx)
	case <-ctx.Done():
		j.stop(ErrClosed)
		<-j.stopped
		return ctx.Err()
	}
}

func (j *Journal) run() {
	defer close(j.stopped)
	var wg sync.WaitGroup
	wg.Go(j.write)
	wg.Go(j.passBarriers)
	wg.Go(j.followTrims)
	wg.Go(j.keepSaving)
	wg.Go(j.keepSyncing)
	wg.Go((&follower{Journal: j}).run)
	wg.Wait()
	j.abandon()
}

// abandon fails everything that still waits.
func (j *Journal) abandon() {
	j.mu.Lock()
	j.closing = true
	calls := takeCallbacks(j.waiters())
	for _, w := range j.waiters() {
		j.release(w)
	}
	j.commits = nil
	j.queue = nil
	j.barriers = nil
	j.asked = nil
	if j.expiry != nil {
		j.expiry.Stop()
	}
	j.mu.Unlock()
	calls.run(ErrClosed)
}

// waiters returns everything that waits, submissions in their order. It needs mu.
func (j *Journal) waiters() []*waiter {
	var inCommits []*waiter
	for _, c := range j.commits {
		inCommits = append(inCommits, c.waiters...)
	}
	return slices.Concat(inCommits, j.queue, j.asked, j.barriers)
}

// Close refuses new submissions, appends the waiting ones and saves a checkpoint until
// ctx ends, and stops. It returns ctx's error if it gave up on any. The Log stays open.
func (j *Journal) Close(ctx context.Context) (err error) {
	j.mu.Lock()
	j.closing = true
	started := j.started
	j.mu.Unlock()
	if !started {
		j.stop(ErrClosed)
		j.abandon()
		return nil
	}
	j.wakeWriter.send()
	select {
	case <-j.stopped:
	case <-ctx.Done():
		if j.Stats().WaitingBytes > 0 {
			err = ctx.Err()
		}
		j.stop(ErrClosed)
		<-j.stopped
	}
	return err
}

// Done is closed when the journal stops, after Close or a fatal error.
func (j *Journal) Done() <-chan struct{} { return j.ctx.Done() }

// Context returns a context that ends when Done is closed.
func (j *Journal) Context() context.Context { return j.ctx }

// Err returns the fatal error that stopped the journal, or nil.
func (j *Journal) Err() error {
	if err := context.Cause(j.ctx); !errors.Is(err, ErrClosed) {
		return err
	}
	return nil
}

// State returns the log's state as of the latest recovery or barrier.
func (j *Journal) State() State {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.state
}

// Stats returns the current figures.
func (j *Journal) Stats() Stats {
	j.mu.Lock()
	defer j.mu.Unlock()
	stats := j.stats
	stats.HasBucket = j.Bucket() != nil
	stats.Reach = j.ledger.reach()
	stats.WaitingBytes = j.budget.UsedBytes()
	if len(j.commits) > 0 {
		stats.StalledFor = time.Since(j.commits[0].firstBegan)
	}
	return stats
}

// IndexBytes estimates the memory of the index.
func (j *Journal) IndexBytes() int64 { return j.index.bytes() }

// signal wakes one goroutine. Its capacity is 1.
type signal chan struct{}

func (s signal) send() {
	select {
	case s <- struct{}{}:
	default:
	}
}

// await calls ready under mu, now and after each signal, until it returns true.
// It returns false if ctx ends first.
func (j *Journal) await(ctx context.Context, wake signal, ready func() bool) bool {
	for ctx.Err() == nil {
		j.mu.Lock()
		ok := ready()
		j.mu.Unlock()
		if ok {
			return true
		}
		select {
		case <-wake:
		case <-ctx.Done():
		}
	}
	return false
}

// pause waits before a retry.
func (j *Journal) pause() { j.sleep(j.cfg.Retry) }

func (j *Journal) sleep(d time.Duration) {
	select {
	case <-time.After(d):
	case <-j.ctx.Done():
	}
}

// TakeLongestCommit returns the duration of the slowest commit completed since
// its last call.
func (j *Journal) TakeLongestCommit() (d time.Duration) {
	j.mu.Lock()
	defer j.mu.Unlock()
	d, j.longest = j.longest, 0
	return d
}
