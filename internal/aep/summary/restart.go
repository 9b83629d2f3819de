package summary

import (
	"slices"

	"github.com/sluice-relay/sluice/codec/aep"
)

// A program that is killed cannot end its runs, its calls or its pause. So a session.started leaves
// those of earlier epochs out of the row (R4960). They stay in their lists, because the start may
// be a hand-over to another worker, which goes on with a run.
//
// work.reruns has the positions that decide this: the session's latest start, and the latest epoch
// in which each run has gone on. Both are recorded even if no earlier run is known, since that may
// arrive late. The start's source does not count, because a program may come back on another host.

// restartKey is stored. It is the key of the session's latest start, whatever its source.
const restartKey = 1

// noteEpoch records what an event says about the work of earlier epochs.
func (a *activity) noteEpoch(ev *aep.Event) {
	if ev.Epoch() == 0 || a.origin.reports {
		return
	}
	if ev.Type() == "session.started" {
		a.begin().noteRerun(restartKey, ev)
	}
	if ev.Type() == "run.started" || endsRun(ev) {
		return
	}
	if run, ok := runKey(ev); ok && !a.begin().hasRunSince(run, ev.Epoch()) {
		a.work.noteRerun(repeatKey(run), ev)
	}
}

// hasRunSince reports whether a run has started, ended or gone on in an epoch or a later one.
func (w *work) hasRunSince(run uint64, epoch int64) bool {
	matches := func(m boundary) bool { return m.key == run && m.at.Epoch >= epoch }
	return slices.ContainsFunc(w.runs, matches) || w.rerunEpoch(repeatKey(run)) >= epoch || slices.ContainsFunc(w.closings, matches)
}

// isLiveRun reports whether an open run has had an event in the epoch of the latest start, or later.
func (w *work) isLiveRun(run boundary) bool {
	restart := w.rerunEpoch(restartKey)
	return run.at.Epoch >= restart || w.rerunEpoch(repeatKey(run.key)) >= restart
}

func (w *work) hasLiveRun() bool { return slices.ContainsFunc(w.runs, w.isLiveRun) }

// isLiveCall is isLiveRun for an open call. One of an earlier epoch comes back with its run, but
// not with a new run of the same name.
func (w *work) isLiveCall(call boundary) bool {
	if call.at.Epoch >= w.rerunEpoch(restartKey) {
		return true
	}
	return slices.ContainsFunc(w.runs, func(run boundary) bool {
		return run.key == call.run && run.at.Less(call.at) && w.isLiveRun(run)
	})
}

// isPaused reports whether a pause is in force. a.work must not be nil.
func (a *activity) isPaused() bool {
	w := a.work
	return w.unpaused.Less(w.paused) && a.endedAt.Less(w.paused) && w.paused.Epoch >= w.rerunEpoch(restartKey)
}
