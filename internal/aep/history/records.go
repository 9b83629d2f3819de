package history

import (
	"context"
	"errors"
	"time"
)

// ErrNoRecords means that a store of records cannot be used until an operator has changed
// something, such as a permission of the NATS user. The error's text says what.
var ErrNoRecords = errors.New("kept questions cannot be stored")

// Stored is one version of the record of a kept question. A Revision of 0 means that there is none.
type Stored struct {
	Fleet string
	// ID is SESSION.KEY, both in hexadecimal digits.
	ID string
	// Revision grows with each write of any record. The store sets it, and Changed.
	Revision uint64
	Changed  time.Time

	Live   bool      // Follow begins with these
	Charge int64     // the bytes that count for the fleet
	Until  time.Time // the store removes the record after this
	// Era tells which erasure of the fleet the record follows, and is 0 for none. A later
	// erasure has a greater one.
	Era  int64
	Data []byte // not empty

	// Scrub tells Swap that texts were blanked, so earlier versions must leave the disk as deleted
	// events do. A file is read whole for that, once for all such swaps of a moment.
	Scrub bool
}

// RecordQuery selects records for Records.List.
type RecordQuery struct {
	Fleet     string
	AllFleets bool      // in place of Fleet
	Since     time.Time // the earliest Changed; zero for any
	After     uint64    // the Revision at which an earlier page has ended, or 0
}

// Records keeps what is not derived from the log, and so is neither trimmed nor evicted. Until
// the first Swap a cluster has no bucket, and reads as empty. All methods block, and any
// goroutine but a loop's may call them. A visit may call the other methods.
type Records interface {
	// Get reflects every Swap that any node completed before the call. In a cluster, a leader that
	// is cut off may return an earlier version, which no Swap can then replace.
	Get(ctx context.Context, fleet, id string) (Stored, error)
	// Swap stores next, if the record's revision is still next.Revision, and returns the new one.
	// Otherwise it fails with ErrBehind. With ErrBucketFull or ErrNoRecords nothing is written
	// either. After any other error, the write may have happened, or may still happen.
	// Calls at the same time share a commit.
	Swap(ctx context.Context, next Stored) (revision uint64, err error)
	// Follow visits the live records, calls ready, and then visits each record that any node
	// writes, this one too. It may skip a version that has been replaced, and may repeat one.
	// It does not report removals. It runs until ctx ends or the store fails: then forget what
	// it has told, and call it again. One call at a time.
	Follow(ctx context.Context, visit func(Stored), ready func()) error
	// List visits records in the order of their revisions, which is that of their last changes,
	// until visit returns false. One that changes meanwhile may come again.
	List(ctx context.Context, q RecordQuery, visit func(Stored) bool) error
	// OfSession visits the records whose ID begins with session and a dot, until visit returns false.
	// One that changes meanwhile may come again.
	OfSession(ctx context.Context, fleet, session string, visit func(Stored) bool) error
	// Charges returns the sum of Charge for each fleet that has a record. While Follow runs, it
	// takes time for each fleet, not for each record. In a cluster it may lag a moment.
	Charges(ctx context.Context) (map[string]int64, error)
	// Erase removes the fleet's records whose Era is below era, so it may be repeated at any
	// time. A file also removes all of a fleet's records in the commit of its erasure's marker.
	Erase(ctx context.Context, fleet string, era int64) error
}

// RecordLog is a Log that has Records beside it. Both real logs are.
type RecordLog interface{ Records() Records }

// Records returns the log's records, or nil if it is no RecordLog. It does not block.
func (j *Journal) Records() Records {
	if j.log.records == nil {
		return nil
	}
	return j.log.records.Records()
}
