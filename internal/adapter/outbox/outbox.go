package outbox

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/engine/client/transport"
	"github.com/sluice-relay/sluice/internal/client"
	"github.com/sluice-relay/sluice/internal/lib/platform"
)

// ErrClosed is the error of Append and Repeat after Close.
var ErrClosed = errors.New("the event log is closed")

// Config configures an Outbox.
type Config struct {
	Dir   string // of this tool's log; created if necessary
	Relay *client.Relay
	// BindContent keeps the log's content for Relay: an Open for another relay
	// reduces the events to metadata.
	BindContent bool

	// Agent and Source go into every event, Agent and Instance into the hello.
	Agent, Source, Instance string
	// Accepts lists the types of commands that OnCommand handles.
	Accepts []string
	// OnCommand, if set, gets each command, borrowed until it returns, and the
	// grant that sent it, or "" if the relay does not tell. It may call Append, and
	// must not block.
	OnCommand func(text []byte, sender string)
	// OnQuestionRefused, if set, gets the id of each open question that the token
	// may not publish, as in another owner's session. It must not block.
	OnQuestionRefused func(id string)
	// OnRights, if set, is called before each new connection counts as connected. It gets the
	// token's rights, nil unless the token has a grant. It must not block.
	OnRights func(rights []string)
	Log      *slog.Logger // may be nil
}

// Status is the state of an Outbox. Sent, Refused and Dropped count events since
// Open; an event that is resent to a restarted relay counts again.
type Status struct {
	Connected bool   `json:"connected"`
	Error     string `json:"error,omitempty"` // why it is not connected; safe for a terminal
	Sessions  int    `json:"sessions"`        // open sessions
	Pending   int64  `json:"pending"`         // events not yet acknowledged
	Sent      int64  `json:"sent"`            // accepted by the relay
	Refused   int64  `json:"refused"`         // refused by the relay
	Dropped   int64  `json:"dropped"`         // lost before they were acknowledged
	LogBytes  int64  `json:"log_bytes"`

	LastRefusal string `json:"last_refusal,omitempty"` // the relay's reason; safe for a terminal
}

// Outbox logs and sends the events of one tool.
type Outbox struct {
	// Immutable after construction.
	cfg     Config
	stop    context.CancelFunc
	unlock  func()
	workers sync.WaitGroup

	// Owned by send.
	unanswered int // see maxUnanswered

	// Guarded by mu.
	mu       sync.Mutex
	changed  sync.Cond // an append, an acknowledgement, or a change of connection
	limits   limits
	segments []*segment          // oldest first
	sessions map[string]*session // those with a segment
	state    state
	unsaved  bool   // state.json is out of date
	status   Status // without Sessions and Pending
	closed   bool
	reader   *reader // of the latest connection

	probePatience transport.Patience // grows until an event of the log is acknowledged

	kept        []keptEvent // oldest first
	keptUnsaved bool        // kept.json is out of date
}

// Open loads the log and starts sending. It does not wait for the relay. The
// error wraps platform.ErrLocked if the log is in use.
func Open(cfg Config) (*Outbox, error) {
	cfg.Log = cmp.Or(cfg.Log, slog.New(slog.DiscardHandler))
	o := &Outbox{cfg: cfg, limits: defaultLimits, sessions: map[string]*session{}}
	o.changed.L = &o.mu
	err := o.makeDir()
	if err == nil {
		o.unlock, err = platform.LockPath(cfg.Dir, platform.Exclusive, 0)
	}
	if err != nil {
		return nil, fmt.Errorf("cannot open the event log %s: %w", cfg.Dir, err)
	}
	if err := o.loadForRelay(); err != nil {
		o.unlock()
		return nil, fmt.Errorf("cannot read the event log: %w", err)
	}
	o.sweep(time.Now())
	ctx, stop := context.WithCancel(context.Background())
	o.stop = stop
	o.workers.Go(func() { o.send(ctx) })
	o.workers.Go(func() { o.maintain(ctx) })
	return o, nil
}

// Append stamps an event, writes it to the log and returns its text. It counts
// and logs an event that it cannot keep.
//
// The type session.ended closes the session, and any later event but usage reopens
// it. AEP allows one end per session (AEP-0002, section 2), so a resumed session
// closes without a second event, and the text is nil.
func (o *Outbox) Append(e Event) ([]byte, error) {
	text, err := o.encode(e)
	o.mu.Lock()
	defer o.mu.Unlock()
	if err != nil {
		o.dropLocked(e.Session, 1, err)
		return nil, err
	}
	s, ends := o.sessionLocked(e.Session), e.Type == sessionEnded
	s.open = o.state.opens(e)
	if ends && o.state.hasEnded(e.Session) {
		o.unsaved = true
		return nil, nil
	}
	if e.Session != "" {
		if s.epoch == 0 {
			s.epoch = o.state.nextNumber()
		}
		text = merge(text, fmt.Appendf(nil, `{"epoch":%d,"seq":%d}`, s.epoch, s.seq))
		s.seq++
	}
	if text, err = o.fit(text, e); err != nil {
		o.dropLocked(e.Session, 1, err)
		return nil, err
	}
	if err := o.appendLocked(s, text); err != nil {
		return nil, err
	}
	if ends {
		o.state.addEnded(e.Session)
	}
	if e.Type == aep.TypeUsage && s.active != nil {
		o.state.addUsage(e.ID)
		s.active.usageEnd = s.active.end.bytes
	}
	return text, nil
}

// Repeat sends a text that Append returned again, byte for byte, as the
// acknowledgement of a retried command requires.
func (o *Outbox) Repeat(session string, text []byte) error {
	if len(text) == 0 {
		return nil
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.appendLocked(o.sessionLocked(session), slices.Clip(text))
}

// Status returns the current state.
func (o *Outbox) Status() Status {
	o.mu.Lock()
	defer o.mu.Unlock()
	status := o.status
	status.Sessions, status.Pending = len(o.openSessionsLocked()), o.pendingLocked()
	return status
}

// HasSession reports whether a session is in the log, or has lately ended there.
func (o *Outbox) HasSession(name string) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.sessions[name] != nil || o.state.hasEnded(name)
}

// AwaitConnection waits until the first connection attempt or ctx ends, and
// reports whether the relay is connected.
func (o *Outbox) AwaitConnection(ctx context.Context) bool {
	defer context.AfterFunc(ctx, o.wake)()
	o.mu.Lock()
	defer o.mu.Unlock()
	for !o.status.Connected && o.status.Error == "" && ctx.Err() == nil {
		o.changed.Wait()
	}
	return o.status.Connected && ctx.Err() == nil
}

// Close waits until all events are acknowledged, the relay is unreachable or ctx
// ends, and then stops. The next Open sends what remains.
func (o *Outbox) Close(ctx context.Context) error {
	defer context.AfterFunc(ctx, o.wake)()
	o.mu.Lock()
	for !o.closed && o.pendingLocked() > 0 && o.status.Error == "" && ctx.Err() == nil {
		o.changed.Wait()
	}
	again := o.closed
	o.closed = true
	o.mu.Unlock()
	if again {
		return nil
	}
	defer o.unlock()
	o.stop()
	o.workers.Wait()
	_ = o.save() // so that sweep may remove usage; the next save reports an error
	o.sweep(time.Now())
	return o.save()
}

// wake makes waiters check their contexts.
func (o *Outbox) wake() { o.update(func() {}) }

// update calls change under the lock and wakes all waiters.
func (o *Outbox) update(change func()) {
	o.mu.Lock()
	defer o.mu.Unlock()
	change()
	o.changed.Broadcast()
}

// dropLocked counts and logs n lost events.
func (o *Outbox) dropLocked(session string, n int64, reason error) {
	o.status.Dropped += n
	o.cfg.Log.Warn("events dropped", "session", session, "count", n, "reason", reason)
}
