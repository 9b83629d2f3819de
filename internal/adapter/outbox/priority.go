package outbox

import (
	"bytes"
	"slices"
)

// isUrgent reports whether a line is a question, its outcome or a command's acknowledgement.
func isUrgent(line []byte) bool { return hasType(line, "attention.", "control.") }

// urgentEnd returns the offset that follows the last urgent line of a text, or 0.
func urgentEnd(text []byte) (end int64) {
	var offset int64
	for line := range bytes.Lines(text) {
		offset += int64(len(line))
		if isUrgent(line) {
			end = offset
		}
	}
	return end
}

// markQuestionsLocked begins a connection, at which only the open questions are awaited. After
// a day offline most sessions have closed ones, and a new question must pass those too.
func (o *Outbox) markQuestionsLocked() {
	ends := map[int64]int64{}
	for _, k := range o.kept {
		if k.isQuestion() {
			ends[k.Segment] = k.End
		}
	}
	for _, g := range o.segments {
		g.awaitedEnd = ends[g.number]
	}
}

// nextSessionLocked returns the name of the session whose turn it is (R4070), and reports whether
// anything is left to send.
func (r *reader) nextSessionLocked() (name string, found bool) {
	if i := slices.IndexFunc(r.resend, keptEvent.isQuestion); i >= 0 {
		return r.resend[i].Session, true
	}
	if s := r.o.nearestLocked(func(g *segment) int64 { return g.awaitedEnd }); s != nil {
		return s.name, true
	}
	if len(r.resend) > 0 {
		return r.resend[0].Session, true
	}
	if s := r.o.nearestLocked(func(g *segment) int64 { return g.urgentEnd }); s != nil {
		return s.name, true
	}
	if i := slices.IndexFunc(r.o.segments, (*segment).hasUnread); i >= 0 {
		return r.o.segments[i].session.name, true
	}
	return "", false
}

// nearestLocked returns the session that has the fewest bytes to send up to a mark in one of
// its segments, or nil if all marks are sent. So no mark waits for a backlog that is longer
// than its own session's.
func (o *Outbox) nearestLocked(mark func(*segment) int64) (nearest *session) {
	isMarked := func(g *segment) bool { return mark(g) > g.read.bytes }
	if !slices.ContainsFunc(o.segments, isMarked) {
		return nil
	}
	var fewest int64
	earlier := map[*session]int64{} // unread bytes of the segments so far
	for _, g := range o.segments {
		bytes := earlier[g.session] + mark(g) - g.read.bytes
		if isMarked(g) && (nearest == nil || bytes < fewest) {
			nearest = g.session
			fewest = bytes
		}
		earlier[g.session] += g.end.bytes - g.read.bytes
	}
	return nearest
}

func (g *segment) hasUnread() bool { return g.read != g.end }
