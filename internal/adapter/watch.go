package adapter

import (
	"time"

	"github.com/sluice-relay/sluice/internal/adapter/hooks"
	"github.com/sluice-relay/sluice/internal/client"
	"github.com/sluice-relay/sluice/internal/lib/platform"
)

const (
	// watchesPerProcessCheck makes the check of processes run once a second.
	watchesPerProcessCheck = 4
	// sleepGap between two watches means that the machine has slept, and for so long
	// that the relay may have given up on the connection.
	sleepGap = 30 * time.Second
)

// watch finds out what no hook reports. It runs as a job every watchInterval.
func (w *worker) watch() {
	w.watchStatus()
	w.endReviews(time.Now())
	w.watchDaemons()
	w.endWaits()
	if w.hasSlept(time.Now()) {
		w.box.Reconnect("the machine has slept")
	}
	if len(w.jobs) == 0 { // otherwise a record could overtake its call's hook
		w.apply(w.mapper.WatchTranscripts(time.Now()))
	}
	w.apply(w.mapper.FailStalledRuns(time.Now()))
	w.watchCount++
	if w.watchCount%watchesPerProcessCheck == 0 {
		w.watchProcesses()
		w.addUnnamedUsage()
	}
}

// hasSlept reports whether the last call was more than sleepGap ago. It goes by the
// wall clock, because the monotonic one stops during sleep.
func (w *worker) hasSlept(now time.Time) bool {
	last := w.watched
	w.watched = now.Round(0)
	return !last.IsZero() && w.watched.Sub(last) > sleepGap
}

func (w *worker) watchStatus() {
	w.apply(w.mapper.WatchStatus(func(path string) (status []byte) {
		// Without the file, questions close at the agent's next hook.
		_ = client.ReadFile(path, maxFileBytes, func(text []byte) error { status = text; return nil })
		return status
	}, time.Now()))
}

// endWaits lets go of the hooks whose time is up. That time follows the user's
// presence, so a question may get another expires_at.
func (w *worker) endWaits() {
	if len(w.held) == 0 {
		return
	}
	now, presence := time.Now(), w.server.presence()
	for _, h := range w.held {
		switch wait := w.waits(h, presence)[h.dialog]; {
		case now.Round(0).Sub(h.since) >= wait: // the wall clock also runs while the machine sleeps
			w.apply(w.mapper.Timeout(h.question, now))
		case wait != h.wait:
			h.wait = wait
			w.apply(w.mapper.ChangeWait(h.question, wait))
		}
	}
}

// watchProcesses ends the sessions of a process at the second check that finds
// it dead. By then the last hooks of an orderly exit have passed the queue.
func (w *worker) watchProcesses() {
	dead := map[hooks.Process]bool{}
	visible := false
	w.apply(w.mapper.EndKilled(func(p hooks.Process) bool {
		if _, checked := dead[p]; !checked {
			dead[p] = platform.ProcessEnded(p.PID, p.Start)
			visible = visible || platform.ProcessVisible(p.Start)
		}
		return dead[p] && w.dead[p]
	}, time.Now()))
	w.dead = dead
	w.watchesProcess.Store(visible)
}
