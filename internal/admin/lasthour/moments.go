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

// moment is what readers get, and the fleet of which it names something, if any.
type moment struct {
	adminapi.Moment
	fleet string
}

// Note records a moment. fleet is "" unless the text names something of a fleet.
// When the list is full, the most frequent kind loses its oldest moment, so that
// a flood of one kind does not hide the others.
func (r *Recorder) Note(now time.Time, fleet, kind, text string) {
	if len(text) > maxTextBytes {
		text = strings.ToValidUTF8(text[:maxTextBytes], "") + "…"
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	expired := now.Add(-time.Hour).UnixMilli()
	r.moments = slices.DeleteFunc(r.moments, func(m moment) bool { return m.Time <= expired })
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
	r.moments = append(r.moments, moment{adminapi.Moment{Time: r.timestampLocked(now), Kind: kind, Text: text}, fleet})
}

// Forget removes the moments that match. match must not use the Recorder.
func (r *Recorder) Forget(match func(fleet string, at time.Time) bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.moments = slices.DeleteFunc(r.moments, func(m moment) bool { return match(m.fleet, time.UnixMilli(m.Time)) })
}
