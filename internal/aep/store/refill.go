package store

import (
	"cmp"
	"context"
	"math"
	"slices"
	"sort"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/engine/session"
	"github.com/sluice-relay/sluice/engine/stream"
	"github.com/sluice-relay/sluice/internal/aep/derived"
	"github.com/sluice-relay/sluice/internal/aep/entry"
	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/hub"
	"github.com/sluice-relay/sluice/internal/aep/summary"
)

// refilling collects the events that are put back into the session buffers when the relay
// starts from a checkpoint.
type refilling struct {
	k *sink
	// found has the entries that were read, the newest first. An element without a fleet marks
	// a place where events could not be read.
	found refillStack
	// partial has the fleets that reached their byte limit during the refill. Their buffers
	// cannot tell which events were left out.
	partial map[*hub.Fleet]bool
	// forgotten has, for each fleet, the latest write to any session of which no event is
	// restored.
	forgotten map[*hub.Fleet]summary.Place
	// evicted has each session that the session buffers had evicted before
	// the restart. Recovery restores only the last event of such a session, so the buffers must
	// be told that its earlier events are missing, in case they keep it. Under memory pressure,
	// they may keep these sessions and evict others.
	evicted []*sessionEnd
	// ends has the sessions that were last written before the checkpoint.
	ends []*sessionEnd
	// needs has the most that the refill reads of each fleet.
	needs  map[string]history.Need
	shared sharedRoom
}

// refill restores the session buffers to what they held when upTo was the last batch of the
// history. It reads only the events that the buffers need, and does not change the summaries
// (R1609).
func (k *sink) refill(ctx context.Context, upTo uint64) error {
	r := refilling{k: k, partial: map[*hub.Fleet]bool{}, forgotten: map[*hub.Fleet]summary.Place{}, needs: map[string]history.Need{}}
	r.shared = newSharedRoom(k.s.hub.SharedBufferBytes())
	var wants []*history.Want
	for _, f := range k.s.hub.All() {
		wants = append(wants, r.wantsOf(k.derived.Fleet(f.Name), upTo)...)
	}
	isLowered := r.shared.lowerTo(k.s.hub.Memory.Refill, wants)
	k.j.ExpectGather(r.needs)
	if err := k.j.Gather(ctx, upTo, wants, r.noteLoss); err != nil {
		return err
	}
	for f := range r.partial {
		k.derived.Lose(derived.Loss{Cause: derived.NotRefilled, Fleet: f.Name})
	}
	defer k.s.Wake()
	slices.SortFunc(r.ends, func(a, b *sessionEnd) int { return a.write.At.Compare(b.write.At) })
	for next := range r.found.drain {
		if next.fleet == nil {
			k.derived.Lose(derived.Loss{Cause: derived.NotRefilled})
			continue
		}
		r.noteEndsBefore(next.at)
		if at, ok := r.forgotten[next.fleet]; ok && at.Compare(next.at) < 0 {
			r.noteForgotten(next.fleet)
		}
		if err := r.putBack(ctx, next); err != nil {
			return err
		}
	}
	r.noteEndsBefore(summary.Place{Batch: upTo + 1})
	for f := range r.forgotten {
		r.noteForgotten(f)
	}
	for _, end := range r.evicted {
		end.fleet.Buffers.NoteLateStart(end.write.Session)
	}
	if isLowered {
		r.shared.trimSlack()
	}
	for _, f := range k.s.hub.All() {
		f.Buffers.NoteSparseLog(k.s.hub.Events.Next())
	}
	return nil
}

// putBack puts an entry into its buffer, and waits for room in the log if necessary.
//
// The entries that were read lie side by side in the heap, and the few that are never packed would
// keep nearly all those pages in use. So under a memory limit the buffers get copies. The pages
// then become free one after another, and the copies fill the holes that packing leaves.
func (r *refilling) putBack(ctx context.Context, next refilled) error {
	s := r.k.s
	if s.hub.Memory.Limited() {
		next.entry = entry.CopyStored(next.entry)
	}
	for !s.rebuffer(next.fleet, next.entry, next.key) {
		if !r.k.awaitRoom(ctx) {
			return ctx.Err()
		}
	}
	s.hub.PackRestored()
	return nil
}

func (r *refilling) noteForgotten(f *hub.Fleet) {
	f.Buffers.NoteForgotten(r.k.s.hub.Events.Next())
	delete(r.forgotten, f)
}

func (r *refilling) noteLoss() { r.found.push(refilled{}) }

// wantsOf returns the reads of the history that refill the buffers of a fleet's most recent
// sessions at a start. It asks for one event more than each buffer can keep, and for the last
// event of each evicted session. From those extra events the buffers learn that older ones are
// missing, so that replays report a gap.
func (r *refilling) wantsOf(f *hub.Fleet, upTo uint64) (wants []*history.Want) {
	var writes []summary.LastWrite
	everything := new(aep.Filter)
	forgotten, _ := f.Summaries.Each(everything, false, func(w summary.LastWrite) { writes = append(writes, w) })
	slices.SortFunc(writes, func(a, b summary.LastWrite) int { return b.At.Compare(a.At) })
	bounds := f.Buffers.Config()
	// The buffers are restored as they were at batch upTo of the history. A session that was
	// last written after that batch may not have existed then, and so may not have evicted an
	// older session. So restore one more session for each such session.
	held := bounds.Sessions + sort.Search(len(writes), func(i int) bool { return writes[i].At.Batch <= upTo })
	most := held + derived.RememberedSessions*bounds.Sessions
	ranks := ranksInKind(writes)
	firstLeftOut := slices.Index(ranks, most)
	if firstLeftOut >= 0 || f.Summaries.HasCataloged() || forgotten > 0 {
		r.forgotten[f] = summary.Place{Batch: forgotten, Index: math.MaxUint32}
		if firstLeftOut >= 0 {
			r.forgotten[f] = later(r.forgotten[f], writes[firstLeftOut].At)
		} else if len(writes) > 0 {
			r.forgotten[f] = later(r.forgotten[f], writes[len(writes)-1].At)
		}
	}
	room := cmp.Or(bounds.Bytes, math.MaxInt64)
	if r.k.s.hub.SharesBuffers(f) {
		r.shared.join(f)
	}
	need := history.Need{Bytes: room}
	for i, w := range writes {
		if ranks[i] >= most {
			continue
		}
		isEvicted := ranks[i] >= held
		extent, _ := f.Summaries.ExtentOf(w.Session)
		want := &history.Want{Fleet: f.Name, Session: w.Session, Ranges: extent.Ranges}
		left := bounds.EventsPerSession + 1
		if isEvicted {
			left = 1
		}
		described, isHeld := f.Summaries.Description(w.Session, everything) // a trim may have taken it
		need.Events += int64(min(left, described.EventCount()))
		end := &sessionEnd{fleet: f, rank: i, write: w, highest: described.Position}
		if isHeld && w.At.Batch <= upTo {
			r.ends = append(r.ends, end)
		}
		want.Take = func(record *history.Record) bool {
			if room < 0 || r.shared.isCut(f, i) {
				r.partial[f] = true
				end.isRefused = true
				return false
			}
			if e := r.take(f, record, i); e != nil {
				if isEvicted && e.Seq > 0 {
					r.evicted = append(r.evicted, end)
				}
				room -= int64(e.SizeBytes)
				r.share(f, int64(e.SizeBytes))
			}
			// Count only events that were stored in sequence. A resent or late event may not
			// take a slot in the buffer.
			if batch := record.After.Batch; batch >= extent.First && extent.InOrder(batch) {
				left--
			}
			return left > 0
		}
		wants = append(wants, want)
	}
	r.needs[f.Name] = need
	return wants
}

// ranksInKind numbers the sessions of kept questions apart from the others, as the buffers count them (R5023).
func ranksInKind(writes []summary.LastWrite) []int {
	ranks := make([]int, len(writes))
	counts := map[bool]int{}
	for i, w := range writes {
		isKept := aep.IsKeptSession(w.Session)
		ranks[i] = counts[isKept]
		counts[isKept]++
	}
	return ranks
}

func later(a, b summary.Place) summary.Place {
	if a.Compare(b) < 0 {
		return b
	}
	return a
}

// take keeps a record, and returns its entry, or nil if it is invalid.
func (r *refilling) take(f *hub.Fleet, record *history.Record, rank int) *stream.Entry {
	f.TakePlace()
	ev, err := entry.ParseRecord(&r.k.scanner, record)
	if err != nil {
		r.k.logSkipped(record, err)
		r.noteLoss()
		return nil
	}
	e, key := f.Key.StoredEntry(ev, record)
	r.found.push(refilled{f, e, key, summary.PlaceOf(record.After), rank})
	return e
}

// rebuffer puts an event back into its session buffer and the in-memory log, during recovery.
// Unlike Ingest, it leaves the session summaries and the ids of known OpenTelemetry records
// alone, because the checkpoint's copies of them already include the event. It returns false if
// the log has no room.
func (s *Store) rebuffer(f *hub.Fleet, e *stream.Entry, key session.Key) bool {
	// Two nodes may have stored the same record of an OpenTelemetry export, each under its own
	// sequence number. Keep only the first (R1229).
	if summary.OriginOf(e.Session).CountsByID() && f.Buffers.Holds(e.Session, key) {
		return true
	}
	if !s.reserve(int64(e.SizeBytes)) {
		return false
	}
	defer s.reserved.Add(-int64(e.SizeBytes))
	f.Buffers.Put(e, key, s.storedAt(f, e))
	return true
}
