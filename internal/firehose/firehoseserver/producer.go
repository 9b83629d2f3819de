package firehoseserver

import (
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluice-relay/sluice/codec/wsframe"
	"github.com/sluice-relay/sluice/engine/stream"
)

// Kinds of message frames, as the ring stores them.
const (
	KindCommit uint8 = iota
	KindSync
	KindIdentity
	KindAccount
)

// Errors of the producer. A call that returns one has published nothing.
var (
	ErrPhase       = errors.New("firehose: wrong phase")
	ErrKind        = errors.New("firehose: the body does not match the frame kind")
	ErrFrameTooBig = errors.New("firehose: frame is too big, use #sync")
	ErrHeldFull    = errors.New("firehose: too many frames are waiting for the producer to sync its log")
	ErrLogBehind   = errors.New("firehose: the log is not yet synced through an earlier held commit")
)

// Body is a message that has no number yet. Once handed over it must not
// change until it is published or refused.
type Body interface {
	// Kind is one of the Kind constants.
	Kind() uint8
	// Check reports a violation of F14. It is called once, on submission.
	Check() error
	// SizeBytes is an upper bound on the length of Append's output.
	SizeBytes() int
	// Append appends header and body with the number seq (F9). It does not fail
	// after a successful Check.
	Append(dst []byte, seq int64) ([]byte, error)
}

// Phase is a stage in a producer's lifecycle (F39). It only advances.
type Phase uint32

// The phases.
const (
	PhaseNew Phase = iota
	PhaseBooting
	PhaseListening
	PhaseStopped
)

// Config configures a Producer.
type Config struct {
	Ring    *stream.Ring
	Numbers *Numbers

	// SyncLog syncs the producer's log and returns the position through which
	// it is synced (F44). Nil when the producer reports its syncs
	// itself. Calls do not overlap.
	SyncLog func() (position uint64, err error)

	SyncInterval  time.Duration // 0 is 100 ms (F45)
	HeldBytes     int64         // bound of held commits; 0 is 128 MiB (F46)
	HeldFrames    int           // bound of the frames that Submit holds; 0 is 65,536
	MaxFrameBytes int           // 0 is 5,000,000 (F17)

	// Published is called after frames were published, to wake the loops. It
	// must not block or call the producer. May be nil.
	Published func()
	// Failed receives errors that have no caller: failed background syncs and
	// reservations, and dropped commits. It must not block or call the producer.
	// May be nil.
	Failed func(error)

	// After is time.After when nil.
	After func(time.Duration) <-chan time.Time
}

// Producer accepts frames in order, holds commits until the log is synced, then
// numbers and publishes them (F39 to F51).
//
// Submissions share one FIFO queue, whose head is published when it is ready. A
// commit is ready when the log is synced through its position; any other frame,
// after a successful sync that began after it was queued. This keeps the order
// without locking the queue during a sync. A late reservation of numbers blocks
// all publishers (F28).
type Producer struct {
	// Immutable after construction.
	cfg     Config
	wake    chan struct{} // something is held
	closing chan struct{}
	done    chan struct{}

	// Held while SyncLog runs, so that calls of it do not overlap.
	syncMu sync.Mutex

	// Guarded by mu.
	mu        sync.Mutex
	queue     []*submission
	heldBytes int64
	synced    uint64 // log position
	lastEntry uint64 // number of the last submission
	fatal     error  // a limit was exceeded during boot (F40)

	// Atomic, written under mu.
	phase atomic.Uint32
}

// submission is one body in the queue.
type submission struct {
	// Immutable after entry.
	body     Body
	number   uint64 // order of entry
	position uint64 // log position of a held commit
	waits    bool   // a caller is waiting for it; false for a held commit

	needsSync bool // if waits: it needs a log sync (F44)

	// Guarded by the producer's mu.
	ready bool // used only if waits
	over  bool
	seq   int64
	err   error
}

// NewProducer returns a producer in PhaseNew and sets the ring's numbers.
func NewProducer(cfg Config) *Producer {
	if cfg.SyncInterval <= 0 {
		cfg.SyncInterval = 100 * time.Millisecond
	}
	if cfg.HeldBytes <= 0 {
		cfg.HeldBytes = 128 << 20
	}
	if cfg.HeldFrames <= 0 {
		cfg.HeldFrames = 65536
	}
	if cfg.MaxFrameBytes <= 0 {
		cfg.MaxFrameBytes = 5_000_000
	}
	if cfg.After == nil {
		cfg.After = time.After
	}
	if cfg.Published == nil {
		cfg.Published = func() {}
	}
	if cfg.Failed == nil {
		cfg.Failed = func(error) {}
	}
	cfg.Ring.Start(cfg.Numbers.Start())
	p := &Producer{cfg: cfg, wake: make(chan struct{}, 1), closing: make(chan struct{}), done: make(chan struct{})}
	cfg.Numbers.skipped = p.skipForeign
	go p.background()
	return p
}

// skipForeign tells the ring that another relay has numbers below last. Before
// the first frame that is like a later start: every older cursor is outdated.
func (p *Producer) skipForeign(last int64) {
	if p.cfg.Ring.Next() == 1 {
		p.cfg.Ring.Start(last, 0)
		return
	}
	p.cfg.Ring.Skip(last)
}

// Phase returns the current phase without locking.
func (p *Producer) Phase() Phase { return Phase(p.phase.Load()) }

// Booting begins the boot phase (F40).
func (p *Producer) Booting() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.Phase() != PhaseNew {
		return ErrPhase
	}
	p.phase.Store(uint32(PhaseBooting))
	return nil
}

// Listening syncs the log, publishes the held frames and ends the boot phase
// (F39, F41). If syncing or numbering fails, the phase does not change.
func (p *Producer) Listening() error {
	if p.Phase() != PhaseBooting {
		return ErrPhase
	}
	if err := p.flush(); err != nil {
		return err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.Phase() != PhaseBooting {
		return ErrPhase
	}
	if p.fatal != nil {
		return p.fatal
	}
	if err := p.cfg.Ring.Listening(); err != nil {
		return err
	}
	p.phase.Store(uint32(PhaseListening))
	return nil
}

// Join resolves a new consumer's cursor, on the pin's loop (F19 to F23, F35). A
// cursor from a lost state raises the numbers (F26). It returns ErrPhase unless
// the producer is listening (F2).
func (p *Producer) Join(pin *stream.Pin, cursor int64) (stream.Pos, stream.Answer, error) {
	if p.Phase() != PhaseListening {
		return 0, stream.Future, ErrPhase
	}
	pos, answer := pin.Join(cursor)
	if answer == stream.Future {
		p.cfg.Numbers.Raise(cursor, p.cfg.Ring.Skip)
		pos, answer = pin.Join(cursor)
	}
	if cursor == 0 && answer == stream.Outdated && pos == 1 && p.cfg.Numbers.firstRun() {
		answer = stream.Replay // the ring holds every frame that was ever published (F20)
	}
	return pos, answer, nil
}

// Commit submits a commit that was written to the log at position. It is
// published once the log is synced through there (F43). An error means that it
// was not accepted. Later errors go to Failed, and the commit stays held.
func (p *Producer) Commit(body Body, position uint64) error {
	if err := p.check(body, KindCommit); err != nil {
		return err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if err := p.openLocked(); err != nil {
		return err
	}
	size := int64(body.SizeBytes())
	if p.heldBytes+size > p.cfg.HeldBytes {
		return ErrHeldFull
	}
	p.heldBytes += size
	p.enqueueLocked(&submission{body: body, position: position})
	if err := p.releaseLocked(); err != nil {
		p.cfg.Failed(err)
	}
	if len(p.queue) > 0 {
		p.wakeBackground()
	}
	return p.fatal
}

// Sync syncs the log, publishes the commits held so far and then body, and
// returns body's number (F44).
func (p *Producer) Sync(body Body) (int64, error) { return p.publish(body, KindSync, true) }

// Identity is like Sync, for an #identity.
func (p *Producer) Identity(body Body) (int64, error) { return p.publish(body, KindIdentity, true) }

// Account is like Sync, for an #account.
func (p *Producer) Account(body Body) (int64, error) { return p.publish(body, KindAccount, true) }

// Publish publishes a body of any kind whose log the caller has synced.
// The log is synced only if commits are held before it.
func (p *Producer) Publish(body Body) (int64, error) { return p.publish(body, body.Kind(), false) }

// LogSynced records that the log is synced through position, and publishes the
// frames that this releases.
func (p *Producer) LogSynced(position uint64) {
	if err := p.Synced(position); err != nil && !errors.Is(err, ErrPhase) {
		p.cfg.Failed(err)
	}
}

// Held returns how many commits are held and their bytes. Any goroutine.
func (p *Producer) Held() (commits int, bytes int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, e := range p.queue {
		if !e.waits {
			commits++
		}
	}
	return commits, p.heldBytes
}

// check validates a body before it is queued.
func (p *Producer) check(body Body, kind uint8) error {
	if body.Kind() != kind || kind > KindAccount {
		return fmt.Errorf("%w: %d", ErrKind, body.Kind())
	}
	if size := body.SizeBytes(); size > p.cfg.MaxFrameBytes {
		return fmt.Errorf("%w: %d bytes", ErrFrameTooBig, size)
	}
	return body.Check()
}

// openLocked returns an error if the producer is not accepting frames.
func (p *Producer) openLocked() error {
	if phase := p.Phase(); phase != PhaseBooting && phase != PhaseListening {
		return ErrPhase
	}
	return p.fatal
}

// encode returns the WebSocket frame of a body in one allocation (F18).
func encode(body Body, seq int64) ([]byte, error) {
	const room = 10 // the longest header of an unmasked frame (RFC 6455, 5.2)
	frame := make([]byte, room, room+body.SizeBytes())
	frame, err := body.Append(frame, seq)
	if err != nil {
		return nil, err
	}
	payload := len(frame) - room
	start := room - wsframe.HeaderLen(payload)
	wsframe.AppendHeader(frame[start:start], wsframe.OpBinary, payload)
	return frame[start:], nil
}
