package store

import (
	"errors"
	"slices"
	"time"

	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/hub"
	"github.com/sluice-relay/sluice/internal/aep/summary"
)

const (
	// returnWait is how long after a start agents get to be heard again before their
	// summaries may expire.
	returnWait = 90 * time.Second
	// upkeepInterval is the time between two rounds, unless one has left work.
	upkeepInterval = 30 * time.Second
	// pagesPerRound bounds the reads of one class in a round.
	pagesPerRound = 32

	// The archive's summaries get 1/archiveShare of the history's size beside it, and
	// minArchiveBytes in any case. Their size is measured after an eighth of that was
	// saved, and every measureInterval.
	archiveShare    = 4
	minArchiveBytes = 256 << 20
	measureInterval = time.Hour
)

// upkeep is the state of erasing summaries (R1610, R1611). Owned by the journal's saver.
type upkeep struct {
	nextAt, measureAt time.Time
	savedBytes        int64 // since the last measurement
}

func newUpkeep(now time.Time) upkeep {
	return upkeep{nextAt: now.Add(returnWait), measureAt: now.Add(returnWait)}
}

// Saved implements history.Deriver.
func (k *sink) Saved(it history.Item) {
	k.upkeep.savedBytes += int64(len(it.Data))
	k.Checkpoint.Saved(it)
}

// Upkeep implements history.Deriver.
func (k *sink) Upkeep() (due bool) {
	now, u := time.Now(), &k.upkeep
	if now.Before(u.nextAt) {
		return false
	}
	var errs []error
	var left bool
	for _, f := range k.s.hub.All() {
		changed, more, err := k.expire(f, now.UnixMilli())
		due, left = due || changed, left || more
		errs = append(errs, err)
	}
	limit := max(k.state.MaxBytes/archiveShare, minArchiveBytes)
	if archive := k.s.archive.Load(); archive != nil && !left && (now.After(u.measureAt) || u.savedBytes > limit/8) {
		over, err := k.shrinkArchive(*archive, limit)
		due, left = due || over, over
		errs = append(errs, err)
		if !over {
			u.savedBytes, u.measureAt = 0, now.Add(measureInterval)
		}
	}
	if !left {
		u.nextAt = now.Add(upkeepInterval)
	}
	if err := errors.Join(errs...); err != nil {
		k.s.hub.Log.Warn("cannot erase old summaries from the checkpoint; trying again", "error", err)
	}
	return due
}

// expire erases a fleet's summaries that are older than the history's age, unless their
// agents are there. It reports whether any has changed, and whether more may be left.
func (k *sink) expire(f *hub.Fleet, now int64) (changed, more bool, err error) {
	if k.state.MaxAge == 0 {
		return false, false, nil
	}
	before := now - k.state.MaxAge.Milliseconds()
	erased := false
	erase := func(stored history.Item) {
		if !summary.IsKept(stored, now) {
			f.Summaries.Expire(stored.Name, before)
			erased = true
		}
	}
	silent, kept := f.Summaries.Aging(before, now)
	archive := k.s.archive.Load()
	for _, name := range silent {
		stored := history.Item{ItemKey: history.ItemKey{Kind: history.ItemSummary, Fleet: f.Name, Name: name}}
		if archive != nil {
			if stored, err = (*archive).Get(stored.ItemKey); err != nil {
				return kept || erased, false, err
			}
		}
		erase(stored)
	}
	if archive != nil && f.Summaries.HasArchived() {
		more, err = eachOldest(*archive, f.Name, func(it history.Item) bool {
			if _, archived := f.Summaries.Locate(it.Name); archived && it.Millis < before {
				erase(it)
			}
			return it.Millis < before
		})
	}
	return kept || erased, more && erased, err
}

// shrinkArchive forgets some of the oldest summaries of the fleet that has most, if all
// together are over the limit, and reports whether it has.
func (k *sink) shrinkArchive(archive history.Archive, limit int64) (over bool, err error) {
	sizes, err := archive.SummaryBytes()
	excess, largest := -limit, ""
	for name, size := range sizes {
		excess += size
		if size > sizes[largest] {
			largest = name
		}
	}
	if err != nil || excess <= 0 {
		return false, err
	}
	if skipped, ok := k.s.lines.Allow(time.Now()); ok {
		k.s.hub.Log.Warn("stored summaries are at their limit, forgetting the oldest; raise SLUICE_HISTORY or lower SLUICE_HISTORY_AGE",
			"limit", limit, "fleet", largest, "lines_left_out", skipped)
	}
	table := k.s.hub.StoredFleet(largest).Summaries
	_, err = eachOldest(archive, largest, func(it history.Item) bool {
		if excess > 0 && table.Displace(it) {
			over = true
			excess -= int64(len(it.Data))
		}
		return excess > 0
	})
	return over, err
}

// eachOldest visits each class of a fleet's archived summaries from the oldest on, until
// visit returns false. Those with an open question come last. It reports whether a class
// has more than one round takes.
func eachOldest(archive history.Archive, fleet string, visit func(history.Item) bool) (more bool, err error) {
	for class := range uint8(history.Classes) {
		var after history.Cursor
		for page := 0; ; page++ {
			if page == pagesPerRound {
				return true, nil
			}
			items, err := archive.Oldest(fleet, class, after, archivePage)
			if err != nil {
				return false, err
			}
			if slices.ContainsFunc(items, func(it history.Item) bool { return !visit(it) }) || len(items) < archivePage {
				break
			}
			after = items[len(items)-1].At
		}
	}
	return false, nil
}
