package lasthour

import (
	"slices"
	"strings"
	"time"

	"github.com/sluice-relay/sluice/internal/surface/adminapi"
)

const (
	maxMoments   = 256
	maxTextBytes = 317 // 320 with the ellipsis
	// quietTime is how long a Rise waits before it reports a similar level again.
	quietTime = time.Minute
)

// Note records a moment. When the list is full, the most frequent kind loses its
// oldest moment, so that a flood of one kind does not hide the others.
func (r *Recorder) Note(now time.Time, kind, text string) {
	if len(text) > maxTextBytes {
		text = strings.ToValidUTF8(text[:maxTextBytes], "") + "…"
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	expired := now.Add(-time.Hour).UnixMilli()
	r.moments = slices.DeleteFunc(r.moments, func(m adminapi.Moment) bool { return m.Time <= expired })
	if len(r.moments) == maxMoments {
		counts, drop := map[string]int{}, 0
		for i, m := range slices.Backward(r.moments) {
			if counts[m.Kind]++; counts[m.Kind] >= counts[r.moments[drop].Kind] {
				drop = i
			}
		}
		r.moments = slices.Delete(r.moments, drop, drop+1)
	}
	r.moments = append(r.moments, adminapi.Moment{Time: r.stampLocked(now), Kind: kind, Text: text})
}

// Rise detects notable growth of a value, sudden or gradual. The zero value
// starts from 0.
type Rise struct {
	// Base is the lowest value since the last report.
	Base int64

	previous   int64
	reported   int64
	reportedAt time.Time
}

// Observe reports whether v exceeds Base by step and by a quarter, and returns
// that base. Within a minute of a report, v must also have doubled, or have
// levelled off a step higher.
func (r *Rise) Observe(now time.Time, v, step int64) (from int64, rose bool) {
	r.Base = min(r.Base, v)
	from = r.Base
	urgent := v >= 2*r.reported || v >= r.reported+step && v-r.previous <= step/8
	r.previous = v
	if v-from < max(step, from/4) || now.Sub(r.reportedAt) < quietTime && !urgent {
		return from, false
	}
	r.Base, r.reported, r.reportedAt = v, v, now
	return from, true
}
