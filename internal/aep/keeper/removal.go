package keeper

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/hub"
)

// This file applies deletions and erasures to the records. The node that gets the request does so
// before it answers. But that node may die after the marker, or be of a release without records.
// So every node also applies each other marker that it reads, and at a start all that the log has.

const (
	maxChores = 4096
	// A session's records are blanked in pages, which share their commits and their scans of the
	// log. The events of a page have about twice its bytes.
	blankPageBytes   = 128 << 10
	blankRecordBytes = 1 << 10 // beside the attributes
)

// chore is a deletion to apply. Without a session it is an erasure, and the zero value stands for all.
type chore struct{ fleet, session string }

// DeleteSession blanks the records of which a session is the asking one, or the own. Call it after
// the session's marker is stored. It blocks. The count includes the records that were blank already,
// because a chore may have been quicker.
func (k *Keeper) DeleteSession(f *hub.Fleet, session string) (records int, _ error) {
	return k.blankSession(f, session, func(r *Record) bool { return r.Session == session || r.OwnSession() == session })
}

// blankSession blanks those of a session's records that isDeleted selects or a marker covers, and
// deletes their events. It returns how many records the session has in all, and one of the errors.
func (k *Keeper) blankSession(f *hub.Fleet, session string, isDeleted func(*Record) bool) (records int, failed error) {
	if k.records == nil {
		return 0, nil
	}
	var page []*Record
	bytes := 0
	seen := map[string]bool{} // by ID, because one that has been blanked may come again
	err := k.visitSession(f.Name, session, func(s history.Stored) bool {
		if s.Revision == 0 || k.isErased(s) {
			return true
		}
		seen[s.ID] = true
		r, err := Decode(s)
		failed = cmp.Or(failed, err)
		if err != nil || (r.Deleted && !r.Purge) {
			return true
		}
		page = append(page, r)
		bytes += len(r.Attributes) + blankRecordBytes
		if bytes >= blankPageBytes {
			failed = cmp.Or(failed, k.blankPage(f, page, isDeleted))
			page, bytes = nil, 0
		}
		return true
	})
	return len(seen), cmp.Or(unlessAbsent(err), k.blankPage(f, page, isDeleted), failed)
}

func (k *Keeper) blankPage(f *hub.Fleet, page []*Record, isDeleted func(*Record) bool) error {
	ctx, cancel := k.context()
	defer cancel()
	var running sync.WaitGroup
	errs := make([]error, len(page))
	for i, r := range page {
		running.Go(func() { page[i], errs[i] = k.blank(ctx, f, r, isDeleted) })
	}
	running.Wait()
	page = slices.DeleteFunc(page, func(r *Record) bool { return r == nil || r.State == "" })
	return cmp.Or(k.publishAll(f, page), cmp.Or(errs...))
}

// blank returns the record afterwards, or nil with an error. It first tries to replace the listed
// version, which saves a read, and leaves the events to the page.
func (k *Keeper) blank(ctx context.Context, f *hub.Fleet, listed *Record, isDeleted func(*Record) bool) (*Record, error) {
	decide := func(r *Record, now time.Time) (bool, error) {
		if r.State != "" && !r.Deleted && isDeleted(r) {
			r.blank(now)
		}
		return r.scrubs, nil
	}
	now := time.Now()
	k.lapse(listed, now)
	if changed, _ := decide(listed, now); changed && !k.store.Restoring() {
		k.addProgress(listed)
		if k.write(ctx, f, listed) == nil {
			return listed, nil
		}
	}
	r, _, err := k.change(ctx, f, listed.ID, decide)
	return r, err
}

func (k *Keeper) visitSession(fleet, session string, visit func(history.Stored) bool) error {
	if !aep.IsKeptSession(session) {
		return k.records.OfSession(k.life, fleet, prefixOf(fleet, session), visit)
	}
	ctx, cancel := k.context()
	defer cancel()
	s, err := k.records.Get(ctx, fleet, idOfSession(session))
	if err == nil {
		visit(s)
	}
	return err
}

// unlessAbsent lets deletions and erasures work for a relay that has no access to any record.
func unlessAbsent(err error) error {
	if errors.Is(err, history.ErrNoRecords) {
		return nil
	}
	return err
}

// hasMarker reports whether either session of a question has been deleted since it was asked. The
// node that asked may have been behind in the log, and its clock may be wrong, so both must agree.
func (k *Keeper) hasMarker(r *Record) bool {
	follows := func(session string) bool {
		marker := k.journal.DeletionOf(r.Fleet, session)
		return marker.Batch > r.Batch && marker.Time >= r.firstAsked().UnixMilli()
	}
	return follows(r.Session) || follows(r.OwnSession())
}

// BeginDeletion announces a request that stores a marker and then calls DeleteSession, so that no
// chore does the same work beside it. The request must call end with its outcome. Neither blocks.
func (k *Keeper) BeginDeletion(fleet, session string) (end func(error)) {
	c := chore{fleet, session}
	count := func(n int) {
		k.mu.Lock()
		defer k.mu.Unlock()
		k.deleting[c] += n
		if k.deleting[c] == 0 {
			delete(k.deleting, c)
		}
	}
	count(1)
	return func(err error) {
		count(-1)
		if err != nil { // the marker may be stored
			k.addChore(c)
		}
	}
}

// OnDeletion must be called for each deletion marker that the log brings. It does not block.
func (k *Keeper) OnDeletion(fleet, session string) {
	if c := (chore{fleet, session}); !k.isUnderWay(c) {
		k.addChore(c)
	}
}

// isUnderWay reports whether a request applies a deletion, or its marker follows from a blank record.
func (k *Keeper) isUnderWay(c chore) bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	if aep.IsKeptSession(c.session) {
		if q := k.live[idOfSession(c.session)]; q != nil && q.isDeleted {
			return true
		}
	}
	return k.deleting[c] > 0
}

// eraOf returns the history.Stored.Era of a fleet's records.
func (k *Keeper) eraOf(fleet string) int64 {
	if at := k.hub.ErasedAt(fleet); !at.IsZero() {
		return at.UnixMilli()
	}
	return 0
}

// isErased reports whether a record belongs to a fleet that has been erased, and is about to be removed.
func (k *Keeper) isErased(s history.Stored) bool { return s.Era < k.eraOf(s.Fleet) }

func (k *Keeper) onErasure(e hub.Erasure) {
	k.mu.Lock()
	for q := range k.walkLocked {
		if q.fleet == e.Fleet {
			k.dropLocked(q)
		}
	}
	k.mu.Unlock()
	k.addChore(chore{fleet: e.Name})
}

// Erase removes the records that a fleet had before its latest erasure. It blocks.
func (k *Keeper) Erase(fleet string) error {
	era := k.eraOf(fleet)
	if k.records == nil || era == 0 {
		return nil
	}
	return unlessAbsent(k.records.Erase(k.life, fleet, era))
}

// HoldsFleet reports whether a fleet has a record that was asked by a time. It blocks.
func (k *Keeper) HoldsFleet(fleet string, until time.Time) (found bool, _ error) {
	if k.records == nil {
		return false, nil
	}
	// A node has the charges in memory, so a fleet without records need not wait for NATS.
	charges, err := k.records.Charges(k.life)
	if _, hasRecords := charges[fleet]; !hasRecords {
		return false, unlessAbsent(err)
	}
	return k.holdsRecord(fleet, until)
}

func (k *Keeper) holdsRecord(fleet string, until time.Time) (found bool, _ error) {
	err := k.records.List(k.life, history.RecordQuery{Fleet: fleet}, func(s history.Stored) bool {
		r, err := Decode(s)
		found = !k.isErased(s) && (err != nil || !r.Asked.After(until))
		return !found
	})
	return found, unlessAbsent(err)
}

// addChore does nothing during a recovery, after which all chores are done.
func (k *Keeper) addChore(c chore) {
	if k.records == nil || k.store.Restoring() {
		return
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	if len(k.chores) >= maxChores {
		clear(k.chores)
		c = chore{}
	}
	k.chores[c] = struct{}{}
	if !k.doesChores {
		k.doesChores = true
		go k.doChores()
	}
}

func (k *Keeper) doChores() {
	for c, ok := k.nextChore(); ok; c, ok = k.nextChore() {
		if err := k.do(c); err != nil && k.life.Err() == nil {
			k.warn("cannot apply a deletion or an erasure to the kept questions; retrying", err)
			sleep(k.life, maxPause)
			k.addChore(c)
		}
	}
}

func (k *Keeper) nextChore() (_ chore, ok bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	for c := range k.chores {
		delete(k.chores, c)
		return c, true
	}
	k.doesChores = false
	return chore{}, false
}

func (k *Keeper) do(c chore) error {
	switch {
	case c.fleet == "":
		return cmp.Or(k.applyAllMarkers(), unlessAbsent(k.measure(k.life)))
	case c.session == "":
		return k.Erase(c.fleet)
	}
	f := k.hub.Recall(c.fleet)
	if f == nil { // it has been erased since
		return nil
	}
	_, err := k.blankSession(f, c.session, func(*Record) bool { return false })
	return err
}

// applyAllMarkers also tells the hub of the fleets that have nothing left but records.
func (k *Keeper) applyAllMarkers() (failed error) {
	fleets, err := k.records.Charges(k.life)
	if err != nil {
		return unlessAbsent(err)
	}
	for fleet := range fleets {
		isHeld := k.eraOf(fleet) == 0
		if !isHeld {
			failed = cmp.Or(failed, k.Erase(fleet))
			isHeld, err = k.holdsRecord(fleet, time.Now())
			failed = cmp.Or(failed, err)
		}
		if isHeld {
			k.hub.KeepName(fleet, 0)
		}
	}
	for fleet, sessions := range k.journal.Deletions() {
		if _, hasRecords := fleets[fleet]; !hasRecords {
			continue
		}
		for _, session := range sessions {
			failed = cmp.Or(failed, k.do(chore{fleet, session}))
		}
	}
	return failed
}
