package summary

import (
	"slices"

	"github.com/cespare/xxhash/v2"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/internal/lib/fields"
)

// A program that is killed cannot withdraw its open question. When it runs again, it starts the
// session in a higher epoch. That supersedes the question, unless the new run asks it again
// (R3320). work.reruns has the positions that decide this: each source's latest start, and each
// question's latest repeat. restart.go keeps its positions in the same list.

const (
	// maxReruns has room for 32 starts and repeats, beside the entry of restartKey.
	maxReruns = 33
	// rerunName tells these boundaries from the closings, among which they are stored.
	rerunName = "rerun"
)

// startKey and repeatKey are stored. They differ from the keys of questions and runs.
func startKey(source string) uint64 { return xxhash.Sum64String(source) + 1 }

func repeatKey(questionOrRun uint64) uint64 { return questionOrRun + 2 }

// noteStart records a session.started that may mean that the program has restarted, and no longer
// waits for answers to its earlier questions. Call it before a.latest is updated. Most starts are a
// session's first event or follow its end; no question is pending then, so they are not recorded.
func (a *activity) noteStart(ev *aep.Event) {
	if ev.Epoch() > 0 && a.latest != a.endedAt && a.origin.TakesCommands() {
		a.begin().noteRerun(startKey(ev.Source()), ev)
	}
}

func (w *work) noteRerun(key uint64, ev *aep.Event) {
	if len(w.reruns) >= maxReruns {
		w.dropUnusedReruns()
	}
	w.put(&w.reruns, boundary{at: PositionOf(ev), key: key, name: rerunName}, maxReruns)
}

// dropUnusedReruns removes the recorded starts and repeats that concern no open question or run.
func (w *work) dropUnusedReruns() {
	used := map[uint64]bool{restartKey: true}
	for _, run := range w.runs {
		used[repeatKey(run.key)] = true
	}
	for _, q := range w.questions {
		if q.event != nil {
			used[startKey(q.event.Source())] = true
			used[repeatKey(q.key)] = true
		}
	}
	w.dropFunc(&w.reruns, func(m boundary) bool { return !used[m.key] })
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

// isSuperseded reports whether an unanswered question can no longer be answered: its answer must be
// sent to the agent as a command, but the program that asked has restarted and has not asked it
// again.
func (w *work) isSuperseded(q boundary) bool {
	if len(w.reruns) == 0 || q.event == nil {
		return false
	}
	asked := max(q.event.Epoch(), w.rerunEpoch(repeatKey(q.key)))
	return asked < w.rerunEpoch(startKey(q.event.Source())) && q.event.AnswersByControl()
}

// describeClosings encodes or decodes two lists as one, because the stored format cannot gain a
// field: w.reruns (program restarts and repeated questions) and w.closings (answers and ends of
// runs). The reruns have the form of closings that match no question or run, and so
// close nothing (SUMMARY-6).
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
