package lasthour

import (
	"math"
	"sync"
	"time"

	"github.com/sluice-relay/sluice/internal/surface/report"

	"github.com/sluice-relay/sluice/internal/surface/adminapi"
)

// Interval is the time between samples.
const Interval = time.Second

const (
	liveSlots   = 300
	merged      = 10 // samples in an older slot
	mergedSlots = int(time.Hour / Interval / merged)
	// slots is the length of a track: the ring of live samples, then that of
	// merged ones.
	slots = liveSlots + mergedSlots
)

type track struct {
	series adminapi.Series
	values *[slots]float32
}

// Recorder holds the last hour. The zero value is ready to use.
type Recorder struct {
	mu      sync.Mutex
	samples int   // ever added
	newest  int64 // time of the last sample or moment
	times   [slots]int64
	tracks  []track
	moments []moment
}

func mergedSlot(sample int) int { return liveSlots + sample/merged%mergedSlots }

// timestampLocked returns now in milliseconds. Timestamps grow even if the clock is set
// back, so that readers can use them as cursors.
func (r *Recorder) timestampLocked(now time.Time) int64 {
	r.newest = max(now.UnixMilli(), r.newest+1)
	return r.newest
}

// Add records a sample. Every call must list the same series in the same order;
// their bounds may change.
func (r *Recorder) Add(now time.Time, points []report.Point) {
	r.mu.Lock()
	defer r.mu.Unlock()
	live, old := r.samples%liveSlots, mergedSlot(r.samples)
	at := r.timestampLocked(now)
	r.times[live], r.times[old] = at, at
	for i, p := range points {
		if i == len(r.tracks) {
			r.tracks = append(r.tracks, track{values: new([slots]float32)})
		}
		t, v := &r.tracks[i], float32(p.Value)
		if !(v > 0 && v <= math.MaxFloat32) { // JSON has no NaN or infinity
			v = 0
		}
		t.series, t.values[live] = p.Series, v
		if r.samples%merged == 0 || v > t.values[old] {
			t.values[old] = v
		}
	}
	r.samples++
}

// Since returns what is newer than since, in Unix milliseconds, and at most an
// hour old. The caller sets Started.
func (r *Recorder) Since(now time.Time, since int64) adminapi.Hour {
	r.mu.Lock()
	defer r.mu.Unlock()
	since = max(since, now.Add(-time.Hour).UnixMilli())
	picked := r.slotsLocked(since)
	h := adminapi.Hour{Now: max(now.UnixMilli(), r.newest)}
	for _, slot := range picked {
		h.Times = append(h.Times, r.times[slot])
	}
	for _, t := range r.tracks {
		t.series.Values = make([]float64, len(picked))
		for i, slot := range picked {
			t.series.Values[i] = math.Round(float64(t.values[slot])*1e6) / 1e6 // shorter JSON
		}
		h.Series = append(h.Series, t.series)
	}
	for _, m := range r.moments {
		if m.Time > since {
			h.Moments = append(h.Moments, m.Moment)
		}
	}
	return h
}

// slotsLocked returns the slots newer than since, oldest first. No two cover the
// same sample.
func (r *Recorder) slotsLocked(since int64) (picked []int) {
	begun := (r.samples + merged - 1) / merged
	for n := max(begun-mergedSlots, 0) * merged; n < r.samples; {
		slot, step := n%liveSlots, 1
		if n < r.samples-liveSlots {
			slot, step = mergedSlot(n), merged
		}
		if r.times[slot] > since {
			picked = append(picked, slot)
		}
		n += step
	}
	return picked
}
