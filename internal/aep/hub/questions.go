package hub

import (
	"fmt"
	"time"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/engine/stream"
	"github.com/sluice-relay/sluice/internal/aep/entry"
)

// maxQuestionSearch is how many of a session's latest buffered events are searched when an
// agent's question reuses an id, to compare it with the earlier question. The search is needed
// only if the session's summary no longer has that question's text, as after it was answered.
const maxQuestionSearch = 1024

// checkRepeatedQuestion counts and logs an agent's question ev that reuses an earlier
// question's id with different content (R1701). open is the earlier question if the session's
// summary still has its text. Otherwise the session's buffer is searched, which does not have
// ev yet.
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
