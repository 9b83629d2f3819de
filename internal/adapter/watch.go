package adapter

import (
	"time"

	"github.com/sluice-relay/sluice/internal/adapter/hooks"
	"github.com/sluice-relay/sluice/internal/client"
	"github.com/sluice-relay/sluice/internal/lib/platform"
)

// watchesPerProcessCheck makes the check of processes run once a second.
const watchesPerProcessCheck = 4

// watch finds out what no hook reports. It runs as a job every watchInterval.
func (w *worker) watch() {
	w.watchStatus()
	w.endReviews(time.Now())
	w.watchDaemons()
	w.endWaits()
	w.apply(w.mapper.FailStalledRuns(time.Now()))
	if w.watchCount++; w.watchCount%watchesPerProcessCheck == 0 {
		w.watchProcesses()
		w.addUnnamedUsage()
	}
}

func (w *worker) watchStatus() {
	w.apply(w.mapper.WatchStatus(func(path string) (status []byte) {
		// Without the file, questions close at the agent's next hook.
		_ = client.ReadFile(path, maxFileBytes, func(text []byte) error { status = text; return nil })
		return status
	}, time.Now()))
}

// endWaits lets go of the hooks whose time is up. That time follows the user's
// presence, so a hook may outlast the expires_at of its question.
func (w *worker) endWaits() {
	if len(w.held) == 0 {
		return
	}
	now, presence := time.Now(), w.server.presence()
	for _, h := range w.held {
		// The wall clock also counts the time for which the machine sleeps.
		if now.Round(0).Sub(h.since) >= w.waits(h, presence)[h.dialog] {
			w.apply(w.mapper.Timeout(h.question, now))
		}
	}
}

// watchProcesses ends the sessions of a process at the second check that finds
// it dead. By then the last hooks of an orderly exit have passed the queue.
func (w *worker) watchProcesses() {
	dead := map[hooks.Process]bool{}
	w.apply(w.mapper.EndKilled(func(p hooks.Process) bool {
		if _, checked := dead[p]; !checked {
			dead[p] = platform.ProcessEnded(p.PID, p.Start)
		}
		return dead[p] && w.dead[p]
	}, time.Now()))
	w.dead = dead
}
