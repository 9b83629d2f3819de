package aepwsstore

import (
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/sluice-relay/sluice/internal/lib/sqldb"
)

// Errors of the log. Each may be wrapped; use errors.Is.
var (
	// ErrBusy: the write queue is full, or another process held the lock past the
	// busy timeout. Nothing was stored; the caller may retry.
	ErrBusy = sqldb.ErrBusy
	// ErrDiskFull: nothing was stored; reads still work.
	ErrDiskFull = sqldb.ErrDiskFull
	// ErrTakenAway: the database or its WAL was removed or replaced while open.
	// Writes fail until it is back.
	ErrTakenAway = sqldb.ErrTakenAway
	// ErrNewerSchema prevents startup: a newer program wrote the database.
	ErrNewerSchema = sqldb.ErrNewerSchema
	// ErrUnreadable prevents startup: the file is damaged or foreign
	// (AEPWSSTORE-7).
	ErrUnreadable = errors.New("event log: the file cannot be read")
	// ErrDuplicateID: the fleet has an event with the same tenant, source and id but
	// a different type or payload (B56). Nothing was stored.
	ErrDuplicateID = errors.New("event log: the id is taken by another event")
	// ErrInvalid: a value is not allowed in a row. Nothing was stored.
	ErrInvalid = errors.New("event log: invalid value")
	// ErrEvicted: retention has deleted a requested event (B60, B62).
	ErrEvicted = errors.New("event log: the event is no longer retained")
	// ErrWithdrawn: see Event.IsWithdrawn. Nothing was stored.
	ErrWithdrawn = errors.New("event log: withdrawn while it waited")
	// ErrStopped: the log is closed.
	ErrStopped = errors.New("event log: closed")
)

// Limits of an event or dead letter. The name limits come from the contract
// (B20, B24); the text limit exceeds any message limit in use.
const (
	MaxTextBytes   = 64 << 20
	MaxNameBytes   = 512 // tenant and source
	MaxIDBytes     = 128
	MaxTypeBytes   = 128
	MaxDeadLetters = 10_000 // B58
	// MaxDeadLetterBytes limits the total size of dead letters, names included.
	MaxDeadLetterBytes = 256 << 20
)

// MaxSeq is the highest sequence number, which must be exact as a JSON number.
const MaxSeq = 1<<53 - 1

// Event is a published event in its stored form.
type Event struct {
	// Fleet is empty for the default fleet (B65).
	Fleet string
	// Tenant, Source and ID identify the event in its fleet (B56) and may contain
	// any bytes. Tenant may be empty (B46).
	Tenant, Source, ID, Type string
	// Text is the stored form, opaque here. It is transferred with the event, and
	// shared and immutable from then on.
	Text []byte
	// Digest hashes type and payload, to tell a duplicate from a conflict (B56).
	Digest [32]byte
	// ExpiresAt is when delivery stops (B61), or zero for never. It is truncated
	// to milliseconds.
	ExpiresAt time.Time
	// Mode is the delivery mode that the publisher asked for, opaque here.
	Mode uint8
	// IsWithdrawn, unless nil, reports whether the event must no longer be stored. The
	// writer's goroutine asks once the transaction has its time. So an event is either
	// refused, or dated before whatever withdraws it, as EraseFleet needs.
	IsWithdrawn func() bool
}

// Stored is an event that has a number.
type Stored struct {
	// Seq counts from 1, up to MaxSeq.
	Seq int64
	// StoredAt is the time of its transaction, in milliseconds.
	StoredAt time.Time
	Event
}

// Result is the answer to an append.
type Result struct {
	// Seq is the event's number. For a duplicate or ErrDuplicateID it is the
	// existing event's.
	Seq int64
	// Duplicate: the event was in the log already (B56).
	Duplicate bool
}

// DeadLetter is an event.dead_lettered that the relay has made (B58).
type DeadLetter struct {
	// Fleet and Tenant are the original event's. ID identifies the dead letter.
	Fleet, Tenant, ID string
	// Original and OriginalSeq identify the event that Subscription failed to
	// acknowledge.
	Original     string
	OriginalSeq  int64
	Subscription string
	// Text is the whole event, opaque here; as Event.Text.
	Text []byte
	// IsWithdrawn is as Event.IsWithdrawn.
	IsWithdrawn func() bool
}

// StoredDeadLetter is a dead letter with its number. Dead letters are numbered
// from 1, separately from events.
type StoredDeadLetter struct {
	Number   int64
	StoredAt time.Time
	DeadLetter
}

// State is what the log holds, as of one commit.
type State struct {
	// Oldest is the lowest number kept (B51's O), 0 when the log is empty.
	Oldest int64
	// Newest is the highest number ever given (H), 0 before the first.
	Newest int64
	// Evicted is the highest number that has left the log (E), 0 if none has.
	Evicted int64
	// Events counts the retained events. Bytes is their size as Config.MaxBytes
	// counts it: text, names and database overhead.
	Events, Bytes int64
}

// Retention's defaults (AEPWS_RETENTION_*), and those of the queue.
const (
	DefaultMaxEvents    = 1_000_000
	DefaultMaxAge       = 24 * time.Hour
	DefaultMaxBytes     = 1 << 30
	DefaultQueueCount   = 8192
	DefaultQueueBytes   = 64 << 20
	DefaultGroupCount   = 2048
	DefaultBusyTimeout  = 5 * time.Second
	DefaultPollInterval = 100 * time.Millisecond
)

// Config configures a Log. Path is required; other zero fields take their
// defaults. None may be negative.
type Config struct {
	// Path is the database file, created with its directory on the first write.
	Path string
	// Logger, if set, is told of writes that the disk has failed.
	Logger *slog.Logger
	// OnLoss, if set, is told that nothing can be stored until a restart (sqldb.ErrWritesLost).
	OnLoss func(error)
	// The oldest events are evicted when MaxEvents, MaxAge or MaxBytes is exceeded
	// (B62). Age counts from StoredAt, so an event stored while the clock was
	// ahead delays the expiry of later ones. MaxBytes alone never evicts the
	// newest event.
	MaxEvents int64
	MaxAge    time.Duration
	MaxBytes  int64
	// QueueCount and QueueBytes limit the write queue. An empty queue accepts one
	// request larger than QueueBytes.
	QueueCount int
	QueueBytes int64
	// GroupCount bounds the requests of one commit; 1 gives each its own.
	GroupCount int
	// BusyTimeout is how long to wait for another process's lock.
	BusyTimeout time.Duration
	// PollInterval is how often an idle log looks for other relays' commits.
	PollInterval time.Duration
	// OnStore, if set, is called once, when the database is opened: by Open if it
	// exists, or on the writer's goroutine before the first commit.
	OnStore func()
	// Now is the clock of StoredAt and MaxAge, default time.Now.
	Now func() time.Time
	// Committed, if set, receives the new events of each commit, including other
	// relays' commits. It runs after State is updated and before the appends are
	// answered (AEPWSSTORE-3). The slice is borrowed until return; the events may
	// be kept. They may already have been evicted.
	Committed func(batch []Stored)
	// Skipped, if set, is told that Committed will not get the numbers up to last:
	// another relay stored and evicted these events before this one read them.
	Skipped func(last int64)
	// ForeignDeadLetter, if set, gets each dead letter that another relay stores.
	ForeignDeadLetter func(DeadLetter)
}

func (c Config) withDefaults() (Config, error) {
	if c.Path == "" {
		return c, errors.New("event log: no path")
	}
	if c.MaxEvents < 0 || c.MaxAge < 0 || c.MaxBytes < 0 || c.QueueCount < 0 || c.QueueBytes < 0 ||
		c.GroupCount < 0 || c.BusyTimeout < 0 || c.PollInterval < 0 {
		return c, fmt.Errorf("event log: %s: a bound is negative", c.Path)
	}
	fill(&c.MaxEvents, DefaultMaxEvents)
	fill(&c.MaxAge, DefaultMaxAge)
	fill(&c.MaxBytes, DefaultMaxBytes)
	fill(&c.QueueCount, DefaultQueueCount)
	fill(&c.QueueBytes, DefaultQueueBytes)
	fill(&c.GroupCount, DefaultGroupCount)
	fill(&c.BusyTimeout, DefaultBusyTimeout)
	fill(&c.PollInterval, DefaultPollInterval)
	if c.Now == nil {
		c.Now = time.Now
	}
	if c.OnStore == nil {
		c.OnStore = func() {}
	}
	if c.Committed == nil {
		c.Committed = func([]Stored) {}
	}
	if c.Skipped == nil {
		c.Skipped = func(int64) {}
	}
	if c.ForeignDeadLetter == nil {
		c.ForeignDeadLetter = func(DeadLetter) {}
	}
	return c, nil
}

func fill[T int | int64 | time.Duration](value *T, def T) {
	if *value == 0 {
		*value = def
	}
}

func (e *Event) check() error {
	switch {
	case !validFleet(e.Fleet):
		return fmt.Errorf("%w: fleet %q", ErrInvalid, e.Fleet)
	case len(e.Tenant) > MaxNameBytes, e.Source == "" || len(e.Source) > MaxNameBytes,
		e.ID == "" || len(e.ID) > MaxIDBytes, e.Type == "" || len(e.Type) > MaxTypeBytes:
		return fmt.Errorf("%w: tenant of %d, source of %d, id of %d, type of %d bytes", ErrInvalid,
			len(e.Tenant), len(e.Source), len(e.ID), len(e.Type))
	case len(e.Text) == 0 || len(e.Text) > MaxTextBytes:
		return fmt.Errorf("%w: text of %d bytes", ErrInvalid, len(e.Text))
	}
	return nil
}

func (d *DeadLetter) check() error {
	switch {
	case !validFleet(d.Fleet):
		return fmt.Errorf("%w: dead letter: fleet %q", ErrInvalid, d.Fleet)
	case len(d.Tenant) > MaxNameBytes, d.ID == "" || len(d.ID) > MaxIDBytes,
		len(d.Original) > MaxIDBytes, len(d.Subscription) > MaxNameBytes, d.OriginalSeq < 0:
		return fmt.Errorf("%w: dead letter: tenant of %d, id of %d, original of %d, subscription of %d bytes, number %d",
			ErrInvalid, len(d.Tenant), len(d.ID), len(d.Original), len(d.Subscription), d.OriginalSeq)
	case len(d.Text) == 0 || len(d.Text) > MaxTextBytes:
		return fmt.Errorf("%w: dead letter: text of %d bytes", ErrInvalid, len(d.Text))
	}
	return nil
}

// rowOverhead is about what the database adds to a row and its index entry.
const rowOverhead = 96

// charge is what MaxBytes counts: names are in the row and in the index.
func (e *Event) charge() int64 {
	return int64(len(e.Text)+len(e.Type)+2*(len(e.Fleet)+len(e.Tenant)+len(e.Source)+len(e.ID))) + rowOverhead
}

func (d *DeadLetter) charge() int64 {
	return int64(len(d.Text)+len(d.Fleet)+len(d.Tenant)+len(d.ID)+len(d.Original)+len(d.Subscription)) + rowOverhead
}
