package history

import (
	"context"
	"errors"
)

var (
	// ErrBucketFull means that a Write has failed for lack of room.
	ErrBucketFull = errors.New("the bucket is full")
	// ErrStorageFull comes with ErrBucketFull if the limit is not the bucket's own. Other
	// streams may then take any room that the bucket gives back.
	ErrStorageFull = errors.New("its account or server has no room")
)

// Bucket keeps items where the log's retention does not touch them. Several nodes share it.
// One goroutine at a time.
type Bucket interface {
	// Read returns the items that have changed since the last successful Read, except by this
	// node's own Writes; an erased one has no Data. With whole, they are all that the bucket
	// has: at the first call, after Rewind, and after the bucket was restored or made anew.
	// An item that cannot be put together has empty, non-nil Data.
	Read(ctx context.Context) (items []Item, whole bool, err error)
	// Write replaces an item, all or nothing, or erases it if it has no Data. It fails with
	// ErrBehind, and changes nothing, if another node has changed that item since this one
	// last read or wrote it. An ItemErasure may take room that other items may not, and all
	// the room of erased items.
	Write(ctx context.Context, it Item) error
	// Rewind makes the next Read whole.
	Rewind()
}

// BucketLog is a Log that may have a Bucket. Bucket returns nil if it has none now, as
// without the permission. It does not block.
type BucketLog interface{ Bucket() Bucket }
