package hub

import (
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluice-relay/sluice/engine/session"
	"github.com/sluice-relay/sluice/engine/share"
	"github.com/sluice-relay/sluice/engine/stream"
	"github.com/sluice-relay/sluice/internal/aep/summary"
	"github.com/sluice-relay/sluice/internal/aep/usage"
	"github.com/sluice-relay/sluice/internal/auth"
	"github.com/sluice-relay/sluice/internal/lib/limit"
	"github.com/sluice-relay/sluice/internal/lib/memory"
)

// Config is what the hub, and the packages above it, know of the relay.
type Config struct {
	Auth    *auth.Auth
	Log     *slog.Logger
	Events  *stream.Log
	Rate    *limit.Rate      // ingest limit per client address, or nil
	Buffers *session.Buffers // of the default fleet; other fleets inherit its bounds
	Started time.Time
	// KeptBytes is the size of each of two memory budgets, one for subscriptions and one for
	// claims. 0 means DefaultKeptBytes.
	KeptBytes int64
	// Memory lowers the budgets. Its zero value lowers none.
	Memory memory.Plan
	// WantedBufferBytes, unless it is 0, is the size that Buffers would have had without the
	// memory limit. OwnBufferBytes reports whether the operator has set that size explicitly.
	WantedBufferBytes int64
	OwnBufferBytes    bool
	UsageDays         int // for how many days totals are kept
	// PaceOff says that publishers never wait for their subscribers (R425).
	PaceOff bool
}

// Hub is the table of fleets. Lookups take no lock. Any goroutine.
type Hub struct {
	// Immutable after construction.
	*Config
	Summaries     *summary.Set
	Usage         *usage.NodeTotals
	kept, claimed *share.Budget
	// OnBegin, if not nil, is called for each session that begins in a fleet with owners. Set
	// it before serving.
	OnBegin func(f *Fleet, session string)
	// AskClaims is nil outside a cluster.
	AskClaims atomic.Pointer[ClaimAsker]

	packing packing

	mu     sync.Mutex // held while a fleet is added or removed
	byName sync.Map
	list   atomic.Pointer[[]*Fleet] // its elements never change; the default fleet is first

	// Guarded by mu.
	added      int // how many fleets there have been
	erasedAt   map[string]time.Time
	eraseHooks []func(Erasure)
	// retired has the fleets of which only the name is left. None of them has a Fleet.
	retired     map[string]remains
	retireHooks []func(*Fleet)

	// Owned by the caller of Survey.
	lastUses map[string]time.Time // when each fleet with a place or metric series was last found in use

	rerunSessions limit.Buckets[uint64] // spaces the warnings about one session

	tables []*Table // immutable once the relay serves

	// Owned by the caller of FitMemory.
	fitted                               time.Time // when the tables were last measured
	stateBytes                           int64     // see holdLargest
	fullLines, summaryLines, bufferLines limit.Log

	// Atomic.
	OnNews            atomic.Pointer[NewsFunc] // nil while nobody listens
	refused, overRate atomic.Int64
	secondTexts       atomic.Int64
	reruns            atomic.Int64
	warnedOfMachine   atomic.Bool
	placesRefused     atomic.Int64
	summariesExceed   atomic.Bool
	retention         retention
}

// New returns a hub with the default fleet.
func New(cfg *Config) *Hub {
	h := &Hub{Config: cfg, Summaries: summary.NewSet(), Usage: usage.NewNodeTotals(cfg.UsageDays, cfg.Started)}
	h.Summaries.FitMemory(cfg.Memory)
	h.kept, h.claimed = h.newKeptBudget(), h.newKeptBudget()
	h.fullLines = limit.Log{Count: 1, Interval: time.Minute}
	h.bufferLines = limit.Log{Count: 8, Interval: time.Hour}
	h.summaryLines = limit.Log{Count: 1, Interval: time.Minute}
	h.erasedAt = map[string]time.Time{}
	h.retired = map[string]remains{}
	h.addOwnTables()
	h.OnErase(func(e Erasure) { h.Auth.ForgetFleet(e.Name) })
	h.StoredFleet(auth.DefaultFleet).TakePlace()
	return h
}

// Counters are what the hub has counted since it was made.
type Counters struct {
	EventsRefused    int64
	RateRefused      int64 // requests and events over an address's rate
	SessionsEvicted  int64
	SessionsReturned int64 // evicted sessions that were written again
	EventsTrimmed    int64 // events dropped from replay for the byte limit
	IDConflicts      int64 // events that reused an id with other content
	SecondTexts      int64 // questions that repeated an id with other data
	Reruns           int64 // events of ended sessions that ran again without a new epoch
}

// Counters returns the current values.
func (h *Hub) Counters() Counters {
	return Counters{
		EventsRefused:    h.refused.Load(),
		RateRefused:      h.overRate.Load(),
		SessionsEvicted:  h.retention.evicted.Load(),
		SessionsReturned: h.retention.returned.Load(),
		EventsTrimmed:    h.retention.trimmed.Load(),
		IDConflicts:      h.retention.conflicts.Load(),
		SecondTexts:      h.secondTexts.Load(),
		Reruns:           h.reruns.Load(),
	}
}

// CountRefusal counts a request or an event that is dropped as invalid or forbidden.
func (h *Hub) CountRefusal() { h.refused.Add(1) }
