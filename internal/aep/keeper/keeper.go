package keeper

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/hub"
	"github.com/sluice-relay/sluice/internal/aep/store"
	"github.com/sluice-relay/sluice/internal/lib/limit"
)

// The settings of a Config.
const (
	EnvBudget    = "SLUICE_QUESTIONS"
	EnvRetention = "SLUICE_QUESTIONS_AGE"
)

// Defaults of Config.
const (
	DefaultBudgetBytes = 1 << 30
	DefaultRetention   = 190 * 24 * time.Hour // so that the last quarter is always whole
)

// The pauses after an error of the store.
const (
	minPause = 100 * time.Millisecond
	maxPause = 10 * time.Second
)

// Config has the settings of kept questions. A zero field means its default.
type Config struct {
	BudgetBytes int64         // of all records
	Retention   time.Duration // of a record, after its question's expiry
}

// Keeper keeps the questions of all fleets.
type Keeper struct {
	// Immutable once it serves.
	cfg     Config
	maxLive int
	hub     *hub.Hub
	store   *store.Store
	journal *history.Journal
	records history.Records // nil without a history
	life    context.Context // ends with the journal

	mu sync.Mutex
	// Guarded by mu.
	live       map[string]*question // by ID
	opening    map[newKey]int       // the calls that open each
	fleets     map[string]counts
	calls      int
	waiters    map[string]waiterSet // by fleet
	waiting    int                  // their number
	unfollow   func()
	isLoading  bool
	loaded     chan struct{} // is closed when isLoading ends
	failure    error         // of the latest attempt to follow the store
	sweeper    *time.Timer   // nil while it does not run
	queue      []*question
	workers    int
	chores     map[chore]struct{}
	doesChores bool
	deleting   map[chore]int // the requests of BeginDeletion

	// Each has its own lock.
	ledger ledger
	lines  limit.Log

	// Atomic.
	isStopping  atomic.Bool // written under mu
	refusedKeys atomic.Int64
	usedBytes   atomic.Int64 // a copy of ledger.total, whose lock may wait for the store
}

// New returns a Keeper that keeps nothing until it has a journal.
func New(h *hub.Hub, s *store.Store, cfg Config) *Keeper {
	cfg.BudgetBytes = cmp.Or(cfg.BudgetBytes, DefaultBudgetBytes)
	cfg.Retention = cmp.Or(cfg.Retention, DefaultRetention)
	k := &Keeper{
		cfg: cfg, maxLive: maxLive, hub: h, store: s, life: context.Background(),
		live: map[string]*question{}, fleets: map[string]counts{}, chores: map[chore]struct{}{},
		waiters: map[string]waiterSet{}, deleting: map[chore]int{}, opening: map[newKey]int{},
		unfollow: func() {}, isLoading: true, loaded: make(chan struct{}),
	}
	k.lines = limit.Log{Count: 5, Interval: time.Minute}
	h.OnErase(k.onErasure)
	return k
}

// UseJournal keeps the records beside j's log, until j stops. Call it before j starts.
func (k *Keeper) UseJournal(j *history.Journal) {
	k.journal = j
	k.records = j.Records()
	k.life = j.Context()
	context.AfterFunc(k.life, func() {
		k.mu.Lock()
		defer k.mu.Unlock()
		for _, q := range k.live {
			k.dropLocked(q)
		}
	})
}

// IsEnabled reports whether the relay has a store for records.
func (k *Keeper) IsEnabled() bool { return k.records != nil }

// OnRestored must be called after each recovery. It loads the index in the background.
func (k *Keeper) OnRestored() {
	if k.records == nil {
		return
	}
	ctx, cancel := context.WithCancel(k.life)
	ended := make(chan struct{})
	k.mu.Lock()
	defer k.mu.Unlock()
	unfollow := k.unfollow
	k.unfollow = func() {
		cancel()
		<-ended
	}
	go func() {
		defer close(ended)
		unfollow()
		k.follow(ctx)
	}()
}

// Stats is what a node knows of the kept questions of all fleets.
type Stats struct {
	Open, Answered int64
	Waiting        int64 // requests on this node
	RefusedKeys    int64 // by a limit, since the start
	UsedBytes      int64 // when this node last read or added to the charges
	BudgetBytes    int64
}

// Stats returns the current figures.
func (k *Keeper) Stats() Stats {
	k.mu.Lock()
	defer k.mu.Unlock()
	s := Stats{Waiting: int64(k.waiting), RefusedKeys: k.refusedKeys.Load(), UsedBytes: k.usedBytes.Load(), BudgetBytes: k.cfg.BudgetBytes}
	for _, c := range k.fleets {
		s.Open += int64(c.open)
		s.Answered += int64(c.answered)
	}
	return s
}

// context bounds one piece of work with the store.
func (k *Keeper) context() (context.Context, context.CancelFunc) {
	return context.WithTimeout(k.life, history.DefaultWait)
}

// warn leaves out the work that a shutdown or an erasure has overtaken.
func (k *Keeper) warn(message string, err error) {
	if k.store.IsShut() || errors.Is(err, store.ErrErased) {
		return
	}
	if skipped, ok := k.lines.Allow(time.Now()); ok {
		k.hub.Log.Warn(message, "error", err, "lines_left_out", skipped)
	}
}
