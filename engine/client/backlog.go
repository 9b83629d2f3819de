package client

import (
	"cmp"
	"slices"
	"strings"
	"time"
)

const (
	// slowedAfter is how long the oldest event waits before that is reported, and slowedInterval
	// the time between two reports.
	slowedAfter    = 5 * time.Second
	slowedInterval = time.Minute
)

// isUrgent reports whether somebody waits for the entry: a question, its outcome or a
// command's acknowledgement.
func (p *pending) isUrgent() bool {
	isAck := p.typ == typeAccepted || p.typ == typeRejected
	return p.session != "" && (isAck || strings.HasPrefix(p.typ, "attention."))
}

// prioritizeLocked moves each urgent entry, with the earlier ones of its session, ahead of the
// others that are not written yet (LINK-2, LINK-7). The session with the fewest such bytes goes
// first, so no question waits for a backlog that is longer than its own.
func (c *Client) prioritizeLocked(written int) {
	if !c.hasUrgent {
		return
	}
	c.hasUrgent = false
	unwritten := c.events[written:]
	bytes := map[string]int{} // of each urgent session, up to its last urgent entry
	var ahead []pending
	free := len(unwritten) // the others move to the end
	for i := len(unwritten) - 1; i >= 0; i-- {
		if p := &unwritten[i]; bytes[p.session] > 0 || p.isUrgent() {
			bytes[p.session] += len(p.text)
			ahead = append(ahead, *p)
		} else {
			free--
			unwritten[free] = *p
		}
	}
	slices.Reverse(ahead)
	slices.SortStableFunc(ahead, func(a, b pending) int { return cmp.Compare(bytes[a.session], bytes[b.session]) })
	copy(unwritten, ahead)
	if len(ahead) == 0 {
		return
	}
	if c.open.Len() >= maxSessions-len(bytes) {
		releaseFirst(unwritten)
	}
	for w := range c.flushes {
		if w.end > c.settled+int64(written) {
			w.end = c.positionAfterLocked(w.endIndex)
		}
	}
}

// releaseFirst moves to the front each release that follows no other entry of its session. Such
// a release may make room for a claim that has gone ahead (LINK-5).
func releaseFirst(entries []pending) {
	var releases, others []pending
	hasEntry := map[string]bool{}
	for _, p := range entries {
		if p.isRelease() && !hasEntry[p.session] {
			releases = append(releases, p)
		} else {
			hasEntry[p.session] = true
			others = append(others, p)
		}
	}
	copy(entries[copy(entries, releases):], others)
}

// positionAfterLocked returns how many entries will have left when all below an index have.
func (c *Client) positionAfterLocked(index int64) int64 {
	end := len(c.events)
	for end > 0 && c.events[end-1].index >= index {
		end--
	}
	return c.settled + int64(end)
}

// slowdown is what a link knows about being slowed down.
type slowdown struct {
	limit    string // as the relay has named it
	named    time.Time
	reported time.Time
}

func (s *slowdown) noteLimit(limit string, now time.Time) {
	if limit != "" {
		s.limit, s.named = limit, now
	}
}

// appendSlowedLocked follows a confirmation, and appends a problem if the backlog is old. The time
// without a connection does not count, because the outage has been reported.
func (l *link) appendSlowedLocked(problems []error, now time.Time) []error {
	s := &l.slowdown
	if len(l.events) == 0 || now.Sub(s.reported) < slowedInterval {
		return problems
	}
	oldest := l.events[0].queued
	waited := min(now.Sub(oldest), now.Sub(l.connected))
	if waited <= slowedAfter {
		return problems
	}
	s.reported = now
	why := "the network or the relay is slow"
	if s.named.After(oldest) {
		why = "the relay says: " + s.limit
	}
	return append(problems, failure(KindSlowed, "", "%d events are waiting for the relay at %s, the oldest for %v; %s",
		len(l.events)-l.releases, l.relay.route(), waited.Round(time.Second), why))
}
