package syncstore

import (
	"errors"
	"iter"
	"log/slog"
	"time"

	"github.com/sluice-relay/sluice/internal/lib/sqldb"
)

// Errors that callers answer with a code of the contract (S4). Each may be
// wrapped; use errors.Is.
var (
	// ErrUnknownOwner is 404 unknown_owner.
	ErrUnknownOwner = errors.New("store: unknown owner")
	// ErrUnauthorized is 401 unauthorized: the token does not match (S15).
	ErrUnauthorized = errors.New("store: token does not match")
	// ErrOwnerClosed is 410 owner_closed.
	ErrOwnerClosed = errors.New("store: owner is closed")
	// ErrOwnerLimit is 403 owner_limit: a new owner beyond Config.Owners.
	ErrOwnerLimit = errors.New("store: owner limit reached")
	// ErrQuota is 413 quota_exceeded, after the owner was compacted (S23a).
	ErrQuota = errors.New("store: owner quota exceeded")
	// ErrRelayFull is 413 relay_full: the sum of all owners is at its limit.
	ErrRelayFull = errors.New("store: relay is full")
	// ErrUnknownBlob is 404 unknown_blob.
	ErrUnknownBlob = errors.New("store: unknown blob")
	// ErrStaleCursor is 404 stale_cursor (S33).
	ErrStaleCursor = errors.New("store: cursor is outside all epochs")
	// ErrBusy is 503 busy: too many writes wait, or another process holds the
	// database's lock for longer than the busy timeout.
	ErrBusy = sqldb.ErrBusy
	// ErrDiskFull is 503 busy (hard case 43): nothing was stored, reads still
	// work.
	ErrDiskFull = sqldb.ErrDiskFull
	// ErrTakenAway is 500 internal: the database or its log was removed, replaced
	// or cannot be reached at its path. Nothing is stored; reads still work.
	ErrTakenAway = sqldb.ErrTakenAway
	// ErrStopped is 503 busy: the store is closing.
	ErrStopped = errors.New("store: stopped")
	// ErrNewerSchema prevents startup (S50).
	ErrNewerSchema = sqldb.ErrNewerSchema
	// ErrInvariant is what Check reports.
	ErrInvariant = errors.New("store: invariant broken")
)

// Defaults of Config.
const (
	DefaultOwnerBytes         = 1 << 30
	DefaultTotalBytes         = 10 << 30
	DefaultOwners             = 10_000
	DefaultPullBytes          = 8 << 20
	DefaultCompactionInterval = 6 * time.Hour
	DefaultBusyTimeout        = 5 * time.Second
)

// Unlimited disables a Config limit. Zero selects the default, so the caller
// must translate the contract's 0 to Unlimited.
const Unlimited = -1

// Config configures a Store. A zero field takes its default.
type Config struct {
	// Path is the database file. For Open, its directory must exist.
	Path string
	// Logger, if set, is told of writes that the disk has failed.
	Logger *slog.Logger
	// OnLoss, if set, is told that nothing can be stored until a restart (sqldb.ErrWritesLost).
	OnLoss func(error)
	// OwnerBytes bounds the stored bytes of one owner.
	OwnerBytes int64
	// TotalBytes bounds the sum over all owners. It may be Unlimited.
	TotalBytes int64
	// Owners bounds the number of owners, open or closed. It may be Unlimited.
	Owners int64
	// PullBytes: a page ends past this sum of stored bytes (S36).
	PullBytes int64
	// CompactionInterval is counted from the last run, which is stored (S37).
	// Negative turns it off.
	CompactionInterval time.Duration
	// Floor says where sequence numbers start (S29).
	Floor Floor
	// Synchronous is FULL (default), NORMAL, EXTRA or OFF: SQLite's pragma.
	Synchronous string
	// BusyTimeout is how long to wait for another process's lock.
	BusyTimeout time.Duration
	// Readers is the number of read connections, default 4.
	Readers int
	// QueueCount and QueueBytes limit the write queue; beyond them writes fail
	// with ErrBusy. The defaults are 4,096 requests and 320 MiB: a queued body is
	// already in memory or in the spool, which the caller bounds.
	QueueCount int
	QueueBytes int64
	// Notify, if set, is called on the writer's goroutine after a commit adds
	// events to an owner or closes it, before the request is answered. It must not
	// block or call the store. To miss no event, a waiter must register before it
	// pulls (S52).
	Notify func(Notice)
	// Now is the clock, default time.Now.
	Now func() time.Time
}

// Floor is the SEQ_FLOOR setting. The zero value is auto.
type Floor struct {
	Mode FloorMode
	// Number is the floor of FloorFixed; 0 goes on from the stored counter.
	Number int64
}

// FloorMode says how the floor of sequence numbers is found (S29).
type FloorMode uint8

// The modes of S29.
const (
	FloorAuto FloorMode = iota
	FloorClock
	FloorFixed
)

// Notice announces a committed change to one owner.
type Notice struct {
	// Owner got new events, or was closed.
	Owner string
	// Head is the newest sequence number stored for it; 0 when closed.
	Head int64
	// Closed: every wait of this owner ends with ErrOwnerClosed's answer.
	Closed bool
}

// Auth is an owner and the hash of the request's token (S12). The caller has
// checked that both are well-formed.
type Auth struct {
	Owner string
	Hash  string
	// Mismatch, unless nil, takes the place of ErrUnauthorized.
	Mismatch error
	// Registrar is asked if a push or upload names an unknown owner. Nil allows it.
	Registrar Registrar
}

// Registrar decides whether a request may register its owner (S54, S55). Its
// errors become the request's. Its methods must not block.
type Registrar interface {
	// Check is the early check of Admit. Any goroutine.
	Check() error
	// Register is called by the writer before it inserts the owner, and again if
	// it retries the request.
	Register() error
}

// Event is one envelope of a push, checked by S18. The slice and strings are
// borrowed until the next step of the sequence.
type Event struct {
	ID string
	// Stream is empty when the envelope has none.
	Stream string
	// Envelope is the stored form (S19); its length is what is charged.
	Envelope []byte
}

// Push is one push request.
type Push struct {
	Auth
	// Events yields the request's events in order. It is run on the writer's
	// goroutine, inside a transaction, and may be run more than once, each time
	// from the start: it reads memory or a complete spool file, never a socket.
	// An error it yields fails the push and is returned wrapped. Nil: none.
	Events iter.Seq2[Event, error]
	// Count and Bytes are the sums over Events; they bound groups and queue.
	Count int
	Bytes int64
}

// PushResult counts a push's new and duplicate events (S22).
type PushResult struct {
	Accepted  int
	Duplicate int
}

// Pull asks for one page (S32).
type Pull struct {
	Auth
	// After is the cursor; a digit string beyond 2^63-1 is math.MaxInt64.
	After int64
	// Limit is the clamped number of events, at least 1.
	Limit int
}

// Page is the result of a pull.
type Page struct {
	// Next is the next cursor: the last event's number, or After.
	Next int64
	// Events and Bytes count what was handed out.
	Events int
	Bytes  int64
}

// Reclaimed is the answer of both compactions (S40, S47).
type Reclaimed struct {
	DeletedEvents  int64
	ReclaimedBytes int64
}

// Closed is the answer of a close (S42); zero counts when closed already (S43).
type Closed struct {
	DeletedEvents int64
	DeletedBlobs  int64
}

// Status holds an owner's figures for the status and usage routes.
type Status struct {
	UsedBytes  int64
	QuotaBytes int64
	// HeadSeq is the greatest stored number of the owner, 0 if none.
	HeadSeq int64
	Streams int64
	Events  int64
	Blobs   int64
	// CreatedAt is ISO 8601 UTC with milliseconds (S9).
	CreatedAt string
}

// Stats are counters since the start, and gauges, for metrics.
type Stats struct {
	Pushes, Duplicates, Events, EventBytes uint64
	Blobs, BlobBytes                       uint64
	DeletedBlobs, DeletedBlobBytes         uint64
	// Groups counts commits, Requests the requests in them, and CommitTime their
	// total duration. MaxGroup and MaxCommit are the largest and the longest.
	Groups, Requests uint64
	MaxGroup         int
	CommitTime       time.Duration
	MaxCommit        time.Duration
	// Busy, Full and Failed count refused and failed requests.
	Busy, Full, Failed uint64
	// What compaction removed (S37), then the number of background transactions
	// and of checkpoints.
	CompactedEvents, CompactedBytes uint64
	Slices, Checkpoints             uint64
	// Gauges: queued writes, WAL size, bytes of all owners, number of owners and
	// the latest sequence number.
	QueueCount int
	QueueBytes int64
	WALBytes   int64
	TotalBytes int64
	Owners     int64
	LastSeq    int64
}
