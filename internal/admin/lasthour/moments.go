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
			counts[m.Kind]++
			if counts[m.Kind] >= counts[r.moments[drop].Kind] {
				drop = i
			}
		}
		r.moments = slices.Delete(r.moments, drop, drop+1)
	}
	r.moments = append(r.moments, adminapi.Moment{Time: r.timestampLocked(now), Kind: kind, Text: text})
}
