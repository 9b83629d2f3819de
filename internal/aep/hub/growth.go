package hub

import (
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/internal/aep/summary"
	"github.com/sluice-relay/sluice/internal/aep/usage"
)

const (
	// growthBytes estimates the memory of a new session summary, or of a new entry in the
	// totals of token usage and cost together with the record of what was counted for its
	// session.
	growthBytes = 640
	// fullRetry is how long a client should wait before it retries events that were refused
	// because its fleet's state is too large.
	fullRetry = 5 * time.Second
)

// What the operator can do to let a fleet's state grow again, besides raising the memory
// limit.
const (
	totalsRemedy    = "lower " + usage.EnvDays + ", which deletes the older totals"
	summariesRemedy = "close the fleet's questions or delete its sessions"
)

// The stages of a stateBound, which say what events must wait (R3026).
const (
	holdNothing  = iota
	holdNew      // events that certainly add to the state, unless they are urgent
	holdOrdinary // events that may add to it, unless they are urgent
	holdAll      // all events that may add to it
)

// stateBound limits the memory of a fleet's usage totals, or of its session summaries.
//
// When an event is admitted, the relay cannot know exactly whether it adds to that memory,
// because it depends on earlier events that may not be stored yet. So a fleet that has reached
// its limit gets an extra margin, and the more of the margin it uses, the more kinds of events
// must wait. Events that add nothing use none of the margin, and so keep being admitted.
type stateBound struct {
	stage     atomic.Int32
	fullBytes int64 // the size at which the hold began; owned by FitMemory
}

// update decides which kinds of events must wait, given bytes, the current size of a fleet's
// usage totals or session summaries. It reports whether bytes exceeds the limit most. most is
// also how much further the size may grow, from where it was first seen over the limit, before
// all growth stops. most is 0, for no limit, while the relay has enough memory.
func (b *stateBound) update(bytes, most int64) (held bool) {
	if most == 0 || bytes <= most {
		b.stage.Store(holdNothing)
		return false
	}
	if b.stage.Load() == holdNothing {
		b.fullBytes = bytes
	}
	switch used := bytes - b.fullBytes; {
	case used > most:
		b.stage.Store(holdAll)
	case used > most/2:
		b.stage.Store(holdOrdinary)
	default:
		b.stage.Store(holdNew)
	}
	return true
}

// holds reports whether events must wait.
func (b *stateBound) holds(events []*aep.Event, urgent bool, adds, mayAdd func(*aep.Event) bool) bool {
	switch b.stage.Load() {
	case holdNew:
		return !urgent && slices.ContainsFunc(events, adds)
	case holdOrdinary:
		return !urgent && slices.ContainsFunc(events, mayAdd)
	case holdAll:
		return slices.ContainsFunc(events, mayAdd)
	}
	return false
}

// checkState tells a publisher to retry later if its events would add to the fleet's usage
// totals or session summaries after those have reached their memory limit. While memory is
// short, it also refuses a batch that could exceed that limit by itself. Urgent events are the
// last to be blocked as the memory grows. Events count as urgent if delaying them could delay
// an agent's question, a command or an answer. On a WebSocket that is always possible, because
// the connection's later messages wait too.
func (f *Fleet) checkState(events []*aep.Event, onSocket bool) Denial {
	most := f.maxGrowthBytes.Load()
	if most == 0 {
		return Denial{}
	}
	const share = " its share of the relay's memory limit (SLUICE_MEMORY_LIMIT)"
	const advice = "; the operator can raise that limit, or "
	urgent := onSocket || slices.ContainsFunc(events, isDialogue)
	var reason string
	switch {
	case f.totalsBound.holds(events, urgent, f.addsReceipt, summary.HasUsage):
		reason = "this fleet's totals of usage have used" + share + advice + totalsRemedy
	case f.summariesBound.holds(events, urgent, f.addsOwner, f.mayGrowSummaries):
		reason = "this fleet's open questions and owned sessions have used" + share + advice + summariesRemedy
	case len(events) > 1 && f.growthBy(events) > most: // or each fleet's first batch would have no bound
		reason = "send smaller batches: with this one, the fleet could exceed" + share
	default:
		return Denial{}
	}
	f.NoteHeld(HeldForState)
	return Denial{Failed: CheckGrantRate, Reason: reason, RetryAfter: fullRetry}
}

// isDialogue reports whether an event is a question, a command, or the answer to one.
func isDialogue(ev *aep.Event) bool {
	return strings.HasPrefix(ev.Type(), "attention.") || strings.HasPrefix(ev.Type(), "control.")
}

func (f *Fleet) addsReceipt(ev *aep.Event) bool {
	return summary.HasUsage(ev) && !f.Usage.HasReceipt(ev.Session())
}

func (f *Fleet) addsOwner(ev *aep.Event) bool {
	return ev.Class() == aep.ClassOrdinary && f.HasOwners() && !f.Knows(ev.Session())
}

// mayGrowSummaries reports whether an event could make the fleet's summaries larger. It is
// false for events that are not summarized, and for those with which a known session
// acknowledges a command, closes a question or ends, so that those are not blocked when the
// summaries reach their memory limit.
func (f *Fleet) mayGrowSummaries(ev *aep.Event) bool {
	if ev.Class() != aep.ClassOrdinary {
		return false
	}
	isAnswer := isDialogue(ev) && ev.Type() != "attention.requested"
	closes := isAnswer || ev.Type() == "session.ended"
	return !closes || !f.Knows(ev.Session())
}

// growthBy estimates how many bytes of state some events could add.
func (f *Fleet) growthBy(events []*aep.Event) (bytes int64) {
	var last string
	for _, ev := range events {
		beginsOwned := ev.Session() != last && f.addsOwner(ev)
		last = ev.Session()
		if ev.Type() == "attention.requested" {
			bytes += growthBytes + int64(len(ev.Text()))
		} else if beginsOwned || summary.HasUsage(ev) {
			bytes += growthBytes
		}
	}
	return bytes
}
