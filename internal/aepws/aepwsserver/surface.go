package aepwsserver

import (
	"cmp"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/sluice-relay/sluice/codec/aepws"
	"github.com/sluice-relay/sluice/codec/http1"
	"github.com/sluice-relay/sluice/engine/loop"
	"github.com/sluice-relay/sluice/engine/serve"
	"github.com/sluice-relay/sluice/internal/aepws/aepwsstore"
	"github.com/sluice-relay/sluice/internal/auth"
	"github.com/sluice-relay/sluice/internal/lib/limit"
	"github.com/sluice-relay/sluice/internal/lib/memory"
)

// DefaultName is the relay's name in the source of its own events.
const DefaultName = "sluice"

// Parts holds a Surface's dependencies.
type Parts struct {
	Log    *slog.Logger
	Events *aepwsstore.Log // its callbacks call the Surface's methods; Attach starts it
	Guard  *auth.Guard     // for a relay without a token (B8); nil allows all
	Tokens *auth.Auth      // the valid tokens (B7); nil asks for none
	Name   string          // empty is DefaultName
	Memory memory.Plan     // lowers the budgets

	// DefaultFleetOnly keeps plain tokens from reading other fleets (B65).
	DefaultFleetOnly bool
}

// Surface serves aepws on the configured path. It implements serve.Handler.
// Serve runs on the loops and Committed on the log's goroutine; any goroutine
// may call the other methods.
type Surface struct {
	// Immutable after Attach.
	cfg      Settings
	parts    Parts
	tokens   *auth.Auth
	types    *aepws.Registry
	plan     *retryPlan
	sessions sessionSettings
	began    time.Time    // zero of the sessions' clock
	loops    []*loopState // indexed by loop ID
	hub      *hub
	events   *limit.Quota // published events per address

	holders *directory[*socket]
	lines   limit.Log   // rate limit for logged refusals
	ignored loggedNames // extra members of subscriptions

	// Atomic.
	sealed  atomic.Bool
	open    atomic.Int64 // sockets
	pending atomic.Int64 // appends without an answer
	busy    atomic.Int64 // bytes of events that wait for room in the log's queue
	counts  counts
}

// Limits of the in-memory tail, and of the cache of older events from the log.
const (
	tailEntries = 1 << 16
	tailBytes   = 64 << 20
	cacheBytes  = 64 << 20
)

// New returns a surface. Attach must be called before it serves. The error is
// that of Settings.Validate.
func New(cfg Settings, parts Parts) (*Surface, error) {
	parts.Name = cmp.Or(parts.Name, DefaultName)
	types, err := cfg.registry()
	if err != nil {
		return nil, err
	}
	plan, err := cfg.retryPlan()
	if err != nil {
		return nil, err
	}
	s := &Surface{
		cfg: cfg, parts: parts, types: types, plan: plan,
		tokens:  cmp.Or(parts.Tokens, auth.New()),
		holders: newDirectory[*socket](cfg.MaxConnections),
		lines:   limit.Log{Count: refusalLines, Interval: refusalInterval},
	}
	s.sessions = sessionSettings{
		source:        aepws.NewAuthor(parts.Name, nil).Source(),
		tokenRequired: s.tokens.Enabled(),
		heartbeat:     cfg.Heartbeat,
		openTimeout:   cfg.OpenTimeout,
	}
	return s, nil
}

// Attach sets the workers to serve on and the job pool for log reads. Call it
// once, before serving.
func (s *Surface) Attach(workers []*serve.Worker, jobs *loop.Jobs) {
	s.hub = newHub(hubSettings{
		maxSubscriptions: s.cfg.MaxSubscriptions, sendQueue: s.cfg.SendQueueEvents,
		tailEntries: tailEntries, tailBytes: s.parts.Memory.Fit(tailBytes), cacheBytes: s.parts.Memory.Fit(cacheBytes),
		retention: fmt.Sprintf(", which keeps %d events (AEPWS_RETENTION_EVENTS) and %d bytes (AEPWS_RETENTION_BYTES) for %d ms (AEPWS_RETENTION_MS)",
			s.cfg.RetentionEvents, s.cfg.RetentionBytes, s.cfg.RetentionAge.Milliseconds()),
	}, s.parts.Events, jobs)
	s.loops = make([]*loopState, len(workers))
	for _, w := range workers {
		if s.began.IsZero() {
			s.began = w.Loop().Now()
		}
		s.loops[w.Loop().ID] = newLoopState(s, w)
	}
	s.events = limit.NewQuota(s.cfg.EventsPerSecond, limit.PerSecond, "events", "AEPWS_EVENTS_PER_SECOND", s.began)
	s.parts.Events.Start()
}

// Committed implements aepwsstore.Config.Committed.
func (s *Surface) Committed(batch []aepwsstore.Stored) { s.hub.committed(batch) }

// Skipped implements aepwsstore.Config.Skipped.
func (s *Surface) Skipped(last int64) { s.hub.skipped(last) }

// ForeignDeadLetter implements aepwsstore.Config.ForeignDeadLetter.
func (s *Surface) ForeignDeadLetter(d aepwsstore.DeadLetter) {
	s.hub.announceLetter(d.Fleet, d.Tenant, textFrame(d.Text))
}

// Seal rejects further publishes as retryable. Earlier ones are still answered.
func (s *Surface) Seal() { s.sealed.Store(true) }

// Pending returns how many appends have no answer yet.
func (s *Surface) Pending() int64 { return s.pending.Load() }

// Owns reports whether a request's path, as sent, is the surface's.
func (s *Surface) Owns(path []byte) bool { return string(path) == s.cfg.Path }

// Refusals implements serve.Config.Refusals, so that HTTP-level errors on the
// surface's path use the surface's format (B4).
func (s *Surface) Refusals(path []byte) serve.Refusal {
	if !s.Owns(path) {
		return nil
	}
	return func(status int, reason string) http1.Response {
		s.counts.refused[refusedRequest].Add(1)
		code := aepws.ProtocolError
		if status == 429 || status >= 500 {
			code = aepws.InternalError
			return refusal(status, code, reason, retryField)
		}
		return refusal(status, code, reason)
	}
}

var retryField = http1.Field{Name: "Retry-After", Value: "5"} // B9

// refusal builds the JSON response to a refused handshake.
func refusal(status int, code aepws.Code, message string, more ...http1.Field) http1.Response {
	fields := append([]http1.Field{{Name: "Content-Type", Value: "application/json"}, corsField}, more...)
	return http1.Response{Status: status, Fields: fields, Body: aepws.AppendRefusal(nil, code, message)}
}
