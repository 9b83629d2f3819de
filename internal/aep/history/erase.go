package history

import (
	"errors"
	"fmt"
	"maps"
)

// This file has the journal's part in erasing a fleet. Package derived has the design.

// MaxErasures bounds the names that were ever erased. Each takes about 100 bytes for good.
const MaxErasures = 100_000

// The reasons for refusing an erasure.
var (
	ErrOlderNode       = errors.New("an older node would stop at the erasure; upgrade all nodes first")
	ErrTooManyErasures = fmt.Errorf("the relay remembers %d erased fleets (fixed limit)", MaxErasures)
)

var errNotErased = errors.New("the erasure has not taken effect; check the nodes' clocks, and repeat it")

// VersionedLog is a Log that knows who else reads it.
type VersionedLog interface {
	// CheckReaders returns an ErrOlderNode if a live node cannot read groups of a version, and
	// another error if it cannot tell.
	CheckReaders(version int) error
}

// Erase appends the marker that ends a fleet, and waits until the sink has it (R3540).
// The caller keeps to MaxErasures.
func (j *Journal) Erase(fleet string) error {
	// A node that has just joined shows only once its heartbeat is read.
	if err := awaitCall(j.Barrier); err != nil {
		return err
	}
	if j.log.versioned != nil {
		if err := j.log.versioned.CheckReaders(erasureVersion); err != nil {
			return err
		}
	}
	target := erasureTarget{j, fleet, j.Erasures()[fleet]}
	marker := []Record{{Kind: KindErase, Fleet: fleet}}
	err := awaitCall(func(done func(error)) error { return j.SubmitFrom(Origin{Fleet: target}, marker, done) })
	switch {
	case errors.Is(err, ErrErased): // another request was faster
		return nil
	case err == nil && !target.Erased():
		return errNotErased
	}
	return err
}

// erasureTarget is the fleet that a marker is meant for. A marker that has waited until another
// has ended that fleet must not end the name's next one.
type erasureTarget struct {
	j        *Journal
	name     string
	previous Erasure
}

func (t erasureTarget) Erased() bool { return !t.j.Erasures()[t.name].Is(t.previous) }

// awaitCall returns the error of start, or else that which its callback gets.
func awaitCall(start func(done func(error)) error) error {
	result := make(chan error, 1)
	if err := start(func(err error) { result <- err }); err != nil {
		return err
	}
	return <-result
}

// Erasures returns those that the journal knows: shared, immutable. The sink is still given
// the records that they hide.
func (j *Journal) Erasures() Erasures {
	j.index.mu.RLock()
	defer j.index.mu.RUnlock()
	return j.index.erased
}

// AddErasures hides the fleets' earlier events from readers. A Deriver calls it in Open.
func (j *Journal) AddErasures(found Erasures) {
	x := &j.index
	x.mu.Lock()
	defer x.mu.Unlock()
	later := found.After(x.erased)
	if len(later) == 0 {
		return
	}
	x.erased = x.erased.with(later)
	maps.DeleteFunc(x.deleted, func(key sessionKey, marker Cursor) bool { return later[key.fleet].Covers(marker) })
}

// ExpectErasures makes sure that the journal comes to know erasures that another node has
// applied. If the log does not bring their markers, a recovery begins (R3546).
func (j *Journal) ExpectErasures(expected Erasures) {
	_ = j.Barrier(func(err error) { // after an error, the caller finds them missing again
		if err == nil && len(expected.After(j.Erasures())) > 0 {
			j.saver.lacksErasure.Store(true)
			j.saver.wake.send()
		}
	})
}

// applyErasure takes a placed marker.
func (j *Journal) applyErasure(marker *Record) {
	e := FileErasure(marker.After.Batch, marker.After.Time)
	if !j.log.isLocal() {
		e.LatestMillis = j.index.latestMillis()
	}
	j.AddErasures(Erasures{marker.Fleet: e})
	j.cache.dropBlocks(func(b *block) bool { return b.fleets[marker.Fleet] != 0 })
	j.ledger.erase(marker.Fleet)
	j.orders.Delete(marker.Fleet)
}

// latestMillis returns the highest time of any batch that the log may hold.
func (x *index) latestMillis() (latest int64) {
	x.mu.RLock()
	defer x.mu.RUnlock()
	for _, s := range x.spans {
		latest = max(latest, s.latest)
	}
	return latest
}

// erasedSinceCut reports whether a fleet was erased during the current save, which then leaves
// it out. It needs the saver's lock and sinkMu.
func (j *Journal) erasedSinceCut(fleet string) bool {
	return !j.Erasures()[fleet].Is(j.saver.cutErasures[fleet])
}

// unsavedErasures returns the items with which a save begins. A catalog has its erasures
// from their markers. It needs the saver's lock.
func (j *Journal) unsavedErasures(whole bool) []Item {
	switch {
	case j.log.catalog != nil:
		return nil
	case whole:
		return j.saver.cutErasures.Items()
	}
	return j.saver.cutErasures.After(j.saver.savedErasures).Items()
}
