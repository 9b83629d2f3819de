package derived

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/sluice-relay/sluice/internal/aep/history"
)

// maxRemovals bounds the items that give way in one attempt to write an erasure. Two have
// enough room, unless a node of 1.3.0 takes it first.
const maxRemovals = 4

// extentKey names the item that says since when the bucket's totals are complete.
var extentKey = history.ItemKey{Kind: history.ItemTotals}

// writeErasure writes an erasure, and in a full bucket makes room for it (R3941, R3942).
//
// The items of erased fleets go first. Valid totals are evicted only after that: the nodes
// still have them, and the checkpoint keeps them until they fit again (R3041). A lost
// erasure would bring a fleet back.
func (v *bucketView) writeErasure(ctx context.Context, bucket history.Bucket, erasure history.Item, known history.Erasures) error {
	err := v.write(ctx, bucket, erasure)
	if !errors.Is(err, history.ErrBucketFull) {
		return err
	}
	keys := v.removalOrder(known)
	for _, key := range keys[:min(len(keys), maxRemovals)] {
		if !v.isErased(key, known) {
			if errors.Is(err, history.ErrStorageFull) { // other streams could take the room of all totals, bit by bit
				return err
			}
			v.hasEvicted = true
			bucket.Rewind()
		}
		if err := v.write(ctx, bucket, history.Item{ItemKey: key}); err != nil {
			return err
		}
		err = v.write(ctx, bucket, erasure)
		if !errors.Is(err, history.ErrBucketFull) {
			break
		}
	}
	return err
}

// removalOrder returns the items that may give way to an erasure, the least needed first.
func (v *bucketView) removalOrder(known history.Erasures) []history.ItemKey {
	var erased, extent, others []history.ItemKey
	for key := range v.totals {
		_, isUnmerged := v.unmerged[key] // this node could not write it again
		switch {
		case v.isErased(key, known):
			erased = append(erased, key)
		case key == extentKey: // it must not promise what is evicted after it
			extent = append(extent, key)
		case !isUnmerged:
			others = append(others, key)
		}
	}
	// Receipts must not be ahead of their days, and sort after them. Of the days, the log is
	// most likely to have the events of the latest.
	plainName := func(key history.ItemKey) string { return strings.TrimPrefix(key.Name, prefixAfter(known[key.Fleet])) }
	slices.SortFunc(others, func(a, b history.ItemKey) int {
		return cmp.Or(cmp.Compare(plainName(b), plainName(a)), cmp.Compare(a.Fleet, b.Fleet))
	})
	return slices.Concat(erased, extent, others)
}
