package hub

import (
	"maps"
	"math/bits"
	"slices"
	"sync"

	"github.com/cespare/xxhash/v2"

	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/summary"
	"github.com/sluice-relay/sluice/internal/lib/fields"
)

const (
	// minReportedIDs is the least number of recent OpenTelemetry event ids that a fleet
	// remembers in order to detect duplicates, unless memory is short. Each id is stored as two
	// hashes, which makes about 6 MB in all.
	minReportedIDs = 1 << 16
	// The ids are dropped from memory, and saved in checkpoints, in runs of runIDs keys.
	runIDs  = 1 << 12
	maxRuns = 2*minReportedIDs/runIDs + 1
	// keyBytes estimates the memory of one key, which is both in its run and in the map.
	keyBytes = 48
)

// ReportedIDs remembers the ids of a fleet's latest events from OpenTelemetry, so that a
// retried export is recognized even if no session buffer has its events any more (R1227). It is
// filled when events are inserted, so it also has other nodes' events and those read back from
// the stored history after a restart. Any goroutine.
type ReportedIDs struct {
	mu sync.Mutex // nothing is locked under it
	// Guarded by mu. clocks maps each key, a hash of a session and an id, to the value of the
	// counter clock when it was added. Deleting a session adds a key with that session and an
	// empty id. This tombstone is newer than the ids that it cancels, and keys are dropped
	// oldest first, so it outlasts them. Each id also gets a second key with an empty session,
	// which finds the id in any session.
	clocks map[uint64]uint64
	clock  uint64              // the number of additions
	runs   map[uint64][]uint64 // the added keys, by run: clock / runIDs
	// trimmed is how many keys, counted from the first one ever added, trimTo has discarded or
	// found already gone. Keys are stored in groups of runIDs, and trimmed need not be a
	// multiple of that, so the oldest group may be incomplete.
	trimmed uint64
	// unsaved has the runs that have changed since they were saved; nil without checkpoints.
	unsaved map[uint64]struct{}
}

// reportedKey hashes a session and an id. The result is saved in checkpoints, so the hash has
// no random seed. That is safe: a publisher who could construct a collision with an id could
// just as well send that id.
func reportedKey(session, id string) uint64 {
	return xxhash.Sum64String(session) ^ bits.RotateLeft64(xxhash.Sum64String(id), 1)
}

// Add remembers an id. It does nothing for sessions that do not count by id.
func (t *ReportedIDs) Add(session, id string) {
	if !summary.OriginOf(session).CountsByID() {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, name := range [...]string{"", session} { // the first is also dropped first
		run := t.clock / runIDs
		if t.clock%runIDs == 0 && run >= maxRuns {
			t.dropLocked(run - maxRuns)
		}
		t.addLocked(reportedKey(name, id))
		t.changedLocked(run)
	}
}

func (t *ReportedIDs) addLocked(key uint64) {
	if t.clocks == nil {
		t.clocks, t.runs = map[uint64]uint64{}, map[uint64][]uint64{}
	}
	run := t.clock / runIDs
	t.runs[run] = append(t.runs[run], key)
	t.clock++
	t.clocks[key] = t.clock
}

func (t *ReportedIDs) dropLocked(run uint64) {
	for _, key := range t.runs[run] {
		if t.clocks[key] <= (run+1)*runIDs {
			delete(t.clocks, key)
		}
	}
	delete(t.runs, run)
	t.changedLocked(run)
}

func (t *ReportedIDs) bytes() (n int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, keys := range t.runs {
		n += int64(len(keys)) * keyBytes
	}
	return n
}

// trimTo forgets the oldest ids until the rest take at most that many bytes. It leaves t.clock,
// the count of keys ever added, unchanged, so that all nodes keep the same count.
func (t *ReportedIDs) trimTo(bytes int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	upTo := t.clock - min(uint64(bytes/keyBytes), t.clock)
	if upTo <= t.trimmed || t.runs == nil {
		return
	}
	for run, keys := range t.runs {
		if run < upTo/runIDs {
			delete(t.runs, run)
			t.changedLocked(run)
		} else if run == upTo/runIDs {
			excess := int(upTo%runIDs) - t.trimmedOfLocked(run)
			t.runs[run] = slices.Clone(keys[min(excess, len(keys)):])
		}
	}
	t.trimmed = upTo
	kept := map[uint64]uint64{} // deleting would free nothing
	for key, clock := range t.clocks {
		if clock > upTo {
			kept[key] = clock
		}
	}
	t.clocks = kept
}

// Expire forgets all ids. The next checkpoint removes them too.
func (t *ReportedIDs) Expire() {
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.runs) > 0 {
		for run := range t.runs {
			t.changedLocked(run)
		}
		t.clocks = nil
		t.runs = nil
		// Load derives a key's clock from its index in its run, so the next key must begin a run.
		t.clock = (t.clock + runIDs - 1) / runIDs * runIDs
		t.trimmed = t.clock
	}
}

// IsEmpty reports whether there is no id, and no change to save.
func (t *ReportedIDs) IsEmpty() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return len(t.runs)+len(t.unsaved) == 0
}

// trimmedOfLocked returns how many keys a run lacks at its beginning.
func (t *ReportedIDs) trimmedOfLocked(run uint64) int {
	if run != t.trimmed/runIDs || t.runs[run] == nil {
		return 0
	}
	return int(t.trimmed % runIDs)
}

func (t *ReportedIDs) changedLocked(run uint64) {
	if t.unsaved != nil {
		t.unsaved[run] = struct{}{}
	}
}

// Has reports whether a session has had an id since its last deletion.
func (t *ReportedIDs) Has(session, id string) bool {
	key, deletion := reportedKey(session, id), reportedKey(session, "")
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.clocks[key] > t.clocks[deletion]
}

// hasElsewhere reports whether only another session has had an id.
func (t *ReportedIDs) hasElsewhere(session, id string) bool {
	key, anywhere := reportedKey(session, id), reportedKey("", id)
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.clocks[anywhere] > 0 && t.clocks[key] == 0
}

// Delete cancels a session's ids.
func (t *ReportedIDs) Delete(session string) { t.Add(session, "") }

func (t *ReportedIDs) clear() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.clocks = nil
	t.runs = nil
	t.unsaved = nil
	t.clock = 0
	t.trimmed = 0
}

// Clock returns the number of additions. A checkpoint's mark keeps it for Load.
func (t *ReportedIDs) Clock() uint64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.clock
}

// Cut begins a checkpoint of the remembered OpenTelemetry event ids, whose hashes are saved in
// numbered groups (runs) of runIDs each. It returns the numbers of the runs that have changed
// since they were saved, or of all runs if whole is set or changes were not being tracked. From
// then on, t tracks which runs change.
func (t *ReportedIDs) Cut(whole bool) []uint64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	if whole || t.unsaved == nil {
		t.unsaved = map[uint64]struct{}{}
		for run := range t.runs {
			t.changedLocked(run)
		}
	}
	return slices.Collect(maps.Keys(t.unsaved))
}

// Item encodes one run (a numbered group of runIDs keys) of the remembered ids for a
// checkpoint. The caller sets the item's key. Data is nil if the run has been dropped.
func (t *ReportedIDs) Item(run uint64) (it history.Item) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if keys := t.runs[run]; keys != nil {
		// Load derives each key's clock from its index in the run, so zeros stand in for the
		// trimmed keys.
		keys = append(make([]uint64, t.trimmedOfLocked(run)), keys...)
		it.At.Index = uint32(len(keys))
		it.Data = fields.Write(history.CheckpointVersion, func(c *fields.Codec) { fields.List(c, &keys, (*fields.Codec).Hash) })
	}
	return it
}

// Saved notes that an item is stored. Its run stays unsaved if it has grown since.
func (t *ReportedIDs) Saved(run uint64, it history.Item) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.trimmedOfLocked(run)+len(t.runs[run]) == int(it.At.Index) {
		delete(t.unsaved, run)
	}
}

// Discard forgets what is unsaved, so that the next Cut returns all runs.
func (t *ReportedIDs) Discard() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.unsaved = nil
}

// Load fills an empty table with the stored runs, as they were at a clock.
func (t *ReportedIDs) Load(clock uint64, runs map[uint64][]byte) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, run := range slices.Sorted(maps.Keys(runs)) {
		var keys []uint64
		err := fields.Read(runs[run], history.CheckpointVersion, func(c *fields.Codec) { fields.List(c, &keys, (*fields.Codec).Hash) })
		if err != nil {
			return err
		}
		t.clock = run * runIDs
		for i := 0; i < len(keys) && t.clock < clock; i++ {
			t.addLocked(keys[i])
		}
	}
	// The last run may lack keys, as after a salvage. Zeros stand in for them, so that a later
	// key's index in its run still gives its clock.
	last := clock / runIDs
	t.clock = last*runIDs + uint64(len(t.runs[last]))
	for t.clock < clock {
		t.addLocked(0)
	}
	t.unsaved = map[uint64]struct{}{}
	return nil
}
