package history

import (
	"context"
	"errors"
	"fmt"
	"time"
)

// Errors of a Log. The Journal stops if Follow reports damaged storage with
// ErrDamaged, and retries after any other error.
var (
	// ErrLost means that retention removed batches that the follower has not read.
	ErrLost = errors.New("the history no longer holds the events that this relay needs next")
	// ErrReplaced means that the log is not the one that the follower has read.
	ErrReplaced = errors.New("the history was restored or recreated")
	// ErrRejected means that a batch is not stored and that a repeat cannot help.
	ErrRejected = errors.New("the history cannot store these events")
	// ErrUnsaved means that a batch is not stored, because it needs the room of batches that
	// no checkpoint covers. Repeat it after a save. A [Catalog] says so only for a few seconds.
	ErrUnsaved = errors.New("the history waits for its checkpoint")
	// ErrTooLarge is an ErrRejected for a batch that may fit if it is split.
	ErrTooLarge = fmt.Errorf("%w at once", ErrRejected)
	// ErrLongPart is an ErrRejected for a batch with a part that exceeds a RemoteLog's limit.
	ErrLongPart = fmt.Errorf("%w, because a message is too long", ErrRejected)
)

// Log is a durable sequence of batches. Numbers start at 1 and grow, not
// always by one. Append, Follow and State may run at the same time.
type Log interface {
	// Append stores all parts or none, and returns the number under which
	// Follow delivers them, or a later one. After an error the outcome is
	// unknown; repeating the latest id soon stores nothing twice (but see RemoteLog).
	// Transient parts come first, so that a batch's number outlives them. The parts
	// are shared.
	Append(ctx context.Context, id string, parts []Group) (last uint64, err error)
	// Follow delivers whole batches in order, this writer's too, starting at
	// number from, or with the oldest if from is 0. It runs until ctx ends,
	// deliver fails, or the log fails (ErrLost, ErrReplaced). A call without
	// parts only advances the number, which must reach State's Last even if
	// that batch is gone. The parts are valid during the call.
	Follow(ctx context.Context, from uint64, deliver func(number uint64, parts [][]byte) error) error
	// Read returns the stored batches with from <= Number <= to, whole and in
	// order: at least one if there is one, and up to about maxBytes of parts. It may
	// leave out transient groups. With from > to it returns only Slice.First. Any
	// number of calls may run beside the other methods.
	Read(ctx context.Context, from, to uint64, maxBytes int) (Slice, error)
	// State reflects every append that any writer completed before the call.
	State(ctx context.Context) (State, error)
	Close() error
}

// MultiLog is a Log whose commits can hold several batches.
type MultiLog interface {
	Log
	// AppendEach is Append for several batches, which it stores all or none. If it returns
	// ErrRejected, the journal tries again with fewer.
	AppendEach(ctx context.Context, batches []NewBatch) (last uint64, err error)
	// CommitBytes returns how many unpacked bytes a commit should have at most. It does not block.
	CommitBytes() int64
}

// NewBatch is a batch that has no number yet. In a FleetLog, it has one fleet's events, or
// deletion markers, never both.
type NewBatch struct {
	ID, Fleet string
	Parts     []Group
}

// Batch is a stored batch under the number that Follow gives it.
type Batch struct {
	Number uint64
	Parts  [][]byte // the reader's own
}

// IsLoss reports whether b is the marker that Loss returns.
func (b Batch) IsLoss() bool { return isLoss(b.Parts) }

func (b Batch) bytes() (n int) {
	for _, part := range b.Parts {
		n += len(part)
	}
	return n
}

// Slice is the result of Log.Read.
type Slice struct {
	Batches []Batch
	// Next is where to go on. It is above from, and above the last of Batches.
	Next uint64
	// First is the lowest number that a whole batch can still have. If it is above
	// from, retention may have removed batches from there on, and Batches begins
	// no earlier than First. If nothing in the slice's range is missing, it may be 0.
	First uint64
	// Drops is set by a FleetLog, whose Batches may have holes above First too.
	Drops *Drops
}

// State describes a Log.
type State struct {
	Boot         string        // changes only when the log is replaced
	First, Last  uint64        // Last is 0 if nothing was ever appended
	Drops        *Drops        // set by a FleetLog
	MaxPartBytes int           // limit on len(Group.Data); 0 for none
	MaxBytes     int64         // retention by size; 0 for none
	MaxAge       time.Duration // retention by age; 0 for none
	// CarriesTransient says that the log passes transient groups on to other
	// nodes. Otherwise it is never given any.
	CarriesTransient bool
}

// CommitSink is a Sink that tells others of a whole commit at once.
type CommitSink interface {
	Sink
	// Committed follows the callbacks of each commit of this node. It may overlap other calls, but
	// not itself. The report is zero if the commit has failed, or had nothing for the log.
	Committed(CommitReport)
}

// Sink is the memory that a Journal keeps in step with its Log. Calls never
// overlap, and never run on an event loop.
type Sink interface {
	// Reset starts a recovery, which rebuilds the state in memory from the history. It is
	// called for the first one too: the sink ends its streams, forgets all
	// events and shows state.Boot.
	Reset(state State)
	// Apply takes records in log order. It may block until ctx ends. It may
	// keep Record.Parsed and the strings, but must copy Record.Text.
	Apply(ctx context.Context, records []Record)
	// Skipped takes the place of Apply for a damaged batch, which ends at end.
	Skipped(end Cursor)
	// Dropped takes the place of Apply for a hole in a FleetLog, which ends at end. fleets
	// has those that may have had batches in it, each with its latest dropped one.
	Dropped(end Cursor, fleets map[string]Drop)
	// Restored ends a recovery.
	Restored()
}
