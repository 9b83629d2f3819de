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
	// growthBytes estimates a new summary, or a new line of totals with its receipt.
	growthBytes = 640
	// fullRetry is when a fleet that is held back should try again.
	fullRetry = 5 * time.Second
)

// What ends a hold, besides a higher limit.
const (
	totalsRemedy    = "lower " + usage.EnvDays + ", which deletes the older totals"
	summariesRemedy = "close the fleet's questions or delete its sessions"
)

// How much a stateBound holds back (R3026).
const (
	holdNothing  = iota
	holdNew      // what is sure to add to the state, unless it is urgent
	holdOrdinary // what may add to it, unless it is urgent
	holdAll      // what may add to it
)

// stateBound limits a fleet's totals, or its summaries.
//
// Whether an event adds to them depends on the events before it, which may not be stored yet.
// So a fleet that is held back gets a margin, and the bound measures how much of that is used.
// Events that add nothing use none, and keep passing.
type stateBound struct {
	stage     atomic.Int32
	fullBytes int64 // the size at which the hold began; owned by FitMemory
}

// update reports whether the fleet is held back. most is both what a fleet may have and its
// margin, or 0 while there is room.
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

// checkState makes events wait if they add to state that may grow no further. They are urgent
// if a question or a command could wait with them, as it always could on a socket.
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

// mayGrowSummaries is false for what a session needs to obey a command, close a question and end.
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
