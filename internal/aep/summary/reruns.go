package summary

import (
	"slices"

	"github.com/cespare/xxhash/v2"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/internal/lib/fields"
)

// A program that is killed cannot withdraw its question. Its next run starts the session in
// a higher epoch, which supersedes the question unless that run repeats it (R3320).
// work.reruns has the positions of both: each source's latest start, and each such repeat.

const (
	maxReruns = 32
	// rerunName tells these boundaries from the closings, among which they are stored.
	rerunName = "rerun"
)

// startKey and repeatKey are stored. They differ from the keys of questions and runs.
func startKey(source string) uint64 { return xxhash.Sum64String(source) + 1 }

func repeatKey(question uint64) uint64 { return question + 2 }

// noteStart takes a session.started before it changes a.latest. Most starts follow nothing, or an
// end, and need no memory.
func (a *activity) noteStart(ev *aep.Event) {
	if ev.Epoch() > 0 && a.latest != a.endedAt && a.origin.TakesCommands() {
		a.begin().noteRerun(startKey(ev.Source()), ev)
	}
}

func (w *work) noteRerun(key uint64, ev *aep.Event) {
	if len(w.reruns) >= maxReruns {
		w.dropUnusedReruns()
	}
	w.reruns, _ = putBoundary(w.reruns, boundary{at: PositionOf(ev), key: key, name: rerunName}, maxReruns)
}

// dropUnusedReruns keeps those that concern an open question.
func (w *work) dropUnusedReruns() {
	used := map[uint64]bool{}
	for _, q := range w.questions {
		if q.event != nil {
			used[startKey(q.event.Source())] = true
			used[repeatKey(q.key)] = true
		}
	}
	w.reruns = slices.DeleteFunc(w.reruns, func(m boundary) bool { return !used[m.key] })
}

// rerunEpoch returns 0 for an unknown key.
func (w *work) rerunEpoch(key uint64) int64 {
	for _, m := range w.reruns {
		if m.key == key {
			return m.at.Epoch
		}
	}
	return 0
}

// isSuperseded reports whether an open question awaits a command for a program that has started again.
func (w *work) isSuperseded(q boundary) bool {
	if len(w.reruns) == 0 || q.event == nil {
		return false
	}
	asked := max(q.event.Epoch(), w.rerunEpoch(repeatKey(q.key)))
	return asked < w.rerunEpoch(startKey(q.event.Source())) && q.event.AnswersByControl()
}

// describeClosings stores the reruns before the closings. To an earlier version they are
// closings that close nothing (SUMMARY-6).
func (w *work) describeClosings(c *fields.Codec) {
	both := slices.Concat(w.reruns, w.closings)
	fields.List(c, &both, describeBoundary)
	if !c.Reading() {
		return
	}
	isRerun := func(m boundary) bool { return m.name == rerunName }
	for _, m := range both {
		if isRerun(m) {
			w.reruns = append(w.reruns, m)
		}
	}
	w.closings = slices.DeleteFunc(both, isRerun)
}
