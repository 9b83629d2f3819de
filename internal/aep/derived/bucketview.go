package derived

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/usage"
)

// bucketView is what a node has seen of the cluster's key-value bucket. Package usage knows
// nothing of erased fleets, so all reads and writes of totals go through this view, which
// filters out those fleets' items (R3545).
type bucketView struct {
	erasures history.Erasures
	totals   map[history.ItemKey]struct{} // the keys of all other items

	// What has been read, and not yet given to the totals.
	unmerged map[history.ItemKey][]byte
	whole    bool
}

func newBucketView() bucketView {
	return bucketView{erasures: history.Erasures{}, totals: map[history.ItemKey]struct{}{}, unmerged: map[history.ItemKey][]byte{}}
}

// prefixAfter returns the prefix for the bucket's item names of a fleet that was created after
// an erasure of the same name. It keeps the new fleet's items apart from the erased fleet's. It
// is "" if there was no erasure.
func prefixAfter(e history.Erasure) string {
	if e.Batch == 0 {
		return ""
	}
	return fmt.Sprintf("%d-%d:", e.Millis, e.Batch)
}

func (v *bucketView) read(ctx context.Context, bucket history.Bucket) error {
	items, whole, err := bucket.Read(ctx)
	if err != nil {
		return err
	}
	if whole {
		*v = newBucketView()
		v.whole = true
	}
	for _, it := range items {
		v.note(it)
		if it.Kind != history.ItemErasure {
			v.unmerged[it.ItemKey] = it.Data
		}
	}
	return nil
}

func (v *bucketView) write(ctx context.Context, bucket history.Bucket, it history.Item) error {
	err := bucket.Write(ctx, it)
	if err == nil {
		v.note(it)
	}
	return err
}

func (v *bucketView) note(it history.Item) {
	switch {
	case it.Kind == history.ItemErasure:
		v.erasures[it.Fleet] = history.ErasuresIn(it)[it.Fleet] // a damaged one is written again
	case it.Data == nil:
		delete(v.totals, it.ItemKey)
	default:
		v.totals[it.ItemKey] = struct{}{}
	}
}

// take returns the items that were read from the bucket since the last call, for merging into the
// totals. If a fleet was erased, according to known, take leaves out its items from before the
// erasure. The items of a new fleet of the same name have a prefix that identifies the erasure,
// which take strips from their names.
func (v *bucketView) take(known history.Erasures) usage.Pulled {
	pulled := usage.Pulled{Whole: v.whole, Items: make([]history.Item, 0, len(v.unmerged))}
	for key, data := range v.unmerged {
		if name, isCurrent := strings.CutPrefix(key.Name, prefixAfter(known[key.Fleet])); isCurrent {
			key.Name = name
			pulled.Items = append(pulled.Items, history.Item{ItemKey: key, Data: data})
		}
	}
	v.unmerged = map[history.ItemKey][]byte{}
	v.whole = false
	return pulled
}

// share writes to the bucket the records of erased fleets that are in known and that the bucket
// lacks, and removes those fleets' items. It removes the items even if the bucket was too full for
// a record, since that makes room.
func (v *bucketView) share(ctx context.Context, bucket history.Bucket, known history.Erasures) (err error) {
	for fleet, e := range known.After(v.erasures) {
		err = v.writeErasure(ctx, bucket, e.Item(fleet), known)
		if err != nil {
			break
		}
	}
	if len(known) == 0 || (err != nil && !errors.Is(err, history.ErrBucketFull)) {
		return err
	}
	return errors.Join(err, v.removeErased(ctx, bucket, known))
}

func (v *bucketView) removeErased(ctx context.Context, bucket history.Bucket, known history.Erasures) error {
	for key := range v.totals {
		if !v.isErased(key, known) {
			continue
		}
		// If another node has changed the item, the next read tells whether it is gone.
		if err := v.write(ctx, bucket, history.Item{ItemKey: key}); err != nil && !errors.Is(err, history.ErrBehind) {
			return err
		}
	}
	return nil
}

// isErased reports whether an item of the bucket belongs to an erased fleet, rather than to a new
// fleet of the same name. known has each fleet's latest erasure that this node knows of. If the
// bucket records a later one, isErased cannot tell, and reports false.
func (v *bucketView) isErased(key history.ItemKey, known history.Erasures) bool {
	e := known[key.Fleet]
	return !strings.HasPrefix(key.Name, prefixAfter(e)) && !v.erasures[key.Fleet].Follows(e)
}
