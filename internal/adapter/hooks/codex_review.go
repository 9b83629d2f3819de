package hooks

import (
	"cmp"
	"encoding/json"
	"regexp"
	"slices"
	"strings"
	"time"
)

// Codex reviews code in a thread of its own, within a turn of the session's thread.
// The review's hooks name the session and the inner turn, and no subagent. Its
// telemetry names the inner thread, and no hook reports that it has finished or failed.
// Only the transcript in its hooks leads to both.

// transcriptThread finds the thread's ID in the path of a transcript.
var transcriptThread = regexp.MustCompile(`([0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12})[^/\\]*$`)

// maxPathBytes bounds a transcript's path that is kept.
const maxPathBytes = 4 << 10

// noteReview follows a hook. If that belongs to a review, the open run gets its
// transcript, and the session its thread.
func (c *call) noteReview() {
	s := c.session
	inOpenRun := s.Run.ID != "" && c.subagent() == "" && c.turn() == s.Run.ID
	if c.mapper.tool != codex || !inOpenRun || s.Run.Review != "" {
		return
	}
	path := c.text("transcript_path")
	if len(path) > maxPathBytes {
		return
	}
	if found := transcriptThread.FindStringSubmatch(path); found != nil && found[1] != c.thread() {
		s.Run.Review = path
		c.result.Changed = true
		c.addThread(found[1])
	}
}

// EndReviews ends the runs of the reviews that are over. turnEnd returns the payload of
// the record that ends a turn in a transcript, or nil.
func (m *Mapper) EndReviews(turnEnd func(path, turn string) []byte, now time.Time) Result {
	c := &call{mapper: m, now: now}
	for c.sessionID, c.session = range m.sessions {
		var end payload
		if r := c.session.Run; r.Review != "" && json.Unmarshal(turnEnd(r.Review, r.ID), &end) == nil {
			c.endReview(end)
		}
	}
	return c.result
}

func (c *call) endReview(end payload) {
	s := c.session
	// An Interrupt hook may follow. It names the outer turn, which is no further run.
	if outer := end.name("root_turn_id"); outer != "" && !slices.Contains(s.Turns, outer) {
		s.Turns = appendBounded(s.Turns, outer, maxTurns)
	}
	switch {
	case end.text("type") == "turn_aborted":
		c.cancelRun("user")
	case end.content("error") != nil:
		c.closeRun("run.failed", turnFailure(end.child("error")))
	default:
		c.closeRun("run.finished", object{"summary": reviewSummary(end.text("last_agent_message")), "duration_ms": end.count("duration_ms")})
	}
	c.settleSteering()
}

// reviewSummary returns the verdict and the titles of the findings in a reviewer's last
// message, which Codex asks to be JSON. Any other message stays as it is.
func reviewSummary(message string) string {
	var review payload
	if json.Unmarshal([]byte(message), &review) != nil {
		return message
	}
	lines := []string{review.text("overall_explanation")}
	for _, finding := range member[[]payload](review, "findings") {
		lines = append(lines, "- "+finding.text("title"))
	}
	return cmp.Or(strings.TrimSpace(strings.Join(lines, "\n")), message)
}
