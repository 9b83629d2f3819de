package hub

import (
	"fmt"
	"time"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/engine/stream"
	"github.com/sluice-relay/sluice/internal/aep/entry"
)

// maxQuestionSearch is how many of a session's latest events are searched for the earlier
// text of a closed question.
const maxQuestionSearch = 1024

// checkRepeatedQuestion counts and logs a second text under a question's id (R1701). open
// is the earlier question if the summary has its text. ev is not buffered yet.
func (h *Hub) checkRepeatedQuestion(f *Fleet, ev, open *aep.Event) {
	differs := open != nil && !open.SameData(ev)
	if open == nil {
		differs, _ = f.Buffers.Contains(ev.Session(), maxQuestionSearch, func(held stream.Event) bool {
			earlier, _ := entry.Unwrap(held)
			return earlier.ID() == ev.ID() && earlier.Type() == ev.Type() && !earlier.SameData(ev)
		})
	}
	if !differs {
		return
	}
	h.secondTexts.Add(1)
	if skipped, ok := f.lines.secondTexts.Allow(time.Now()); ok {
		h.Log.Warn("a question's id is repeated with another text; an answer without a digest may approve either",
			"session", ev.Session(), "event_source", fmt.Sprintf("%.200s", ev.Source()), "id", fmt.Sprintf("%.200s", ev.ID()),
			"lines_left_out", skipped, "fleet", f.Name)
	}
}
