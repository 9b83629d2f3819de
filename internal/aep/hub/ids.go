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
	// minReportedIDs is how many of its latest ids a fleet is sure to remember. Each has two
	// keys, which take about 6 MB in all.
	minReportedIDs = 1 << 16
	// They are dropped, and saved, in runs of runIDs.
	runIDs  = 1 << 12
	maxRuns = 2*minReportedIDs/runIDs + 1
	// keyBytes is a key in its run and in the map.
	keyBytes = 48
)

// ReportedIDs remembers the latest events of a fleet's sessions that come from
// OpenTelemetry, whether or not a buffer still has them (R1227). Ingest fills it, so it
// has other nodes' events and those that are read back. Any goroutine.
type ReportedIDs struct {
	mu sync.Mutex // nothing is locked under it
	// Guarded by mu. Each key has the clock of its addition. A session's deletion is the
	// key with the empty id, which outlasts the ids that it cancels. An id's second key has
	// the empty session.
	clocks map[uint64]uint64
	clock  uint64              // the number of additions
	runs   map[uint64][]uint64 // their keys; the run of one is clock / runIDs
	// trimmed is the clock up to which trimTo has forgotten. It may lie within a run.
	trimmed uint64
	// unsaved has the runs that have changed since they were saved; nil without checkpoints.
	unsaved map[uint64]struct{}
}

// reportedKey is stored, so it has no random seed. A publisher that could aim a collision
// could as well use the id.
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

// trimTo forgets all but the latest ids. The clock goes on as on the other nodes.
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

// Cut returns the runs to save, and from now on notes those that change.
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

// Item returns a run without its key, and without Data if it is dropped.
func (t *ReportedIDs) Item(run uint64) (it history.Item) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if keys := t.runs[run]; keys != nil {
		// A key's place gives its clock, so zeros stand in for the trimmed ones.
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
	t.clock, t.unsaved = clock, map[uint64]struct{}{}
	return nil
}
