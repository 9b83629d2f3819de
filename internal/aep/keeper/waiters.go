package keeper

import (
	"fmt"
	"time"

	"github.com/sluice-relay/sluice/internal/auth"
)

// A waiting request holds a connection, but no goroutine. Together, such requests get half of the
// relay's connections, so that the people who would end their waits can still connect (R5016).

// waiter is a request that waits for a change of its question. Guarded by Keeper.mu.
type waiter struct {
	question *question
	timer    *time.Timer
	release  func() // its place among its fleet's connections
	wake     func(refusal error)
}

type waiterSet map[*waiter]struct{}

// Await calls wake once: when the open question of a result has changed, its Wait has passed, the
// relay stops, or cancel is called. If there is no room for the wait, now or later, wake gets the
// reason. wake must not block or use the Keeper.
func (k *Keeper) Await(g *auth.Grant, result Result, wake func(refusal error)) (cancel func()) {
	k.mu.Lock()
	defer k.mu.Unlock()
	q := k.live[idOfSession(result.Session)]
	if q == nil || q.state != Open || k.isStopping.Load() {
		wake(nil)
		return func() {}
	}
	release, err := k.admitWaiterLocked(g)
	if err != nil {
		wake(err)
		return func() {}
	}
	w := &waiter{question: q, release: release, wake: wake}
	cancel = func() {
		k.mu.Lock()
		defer k.mu.Unlock()
		k.wakeLocked(w, nil)
	}
	w.timer = time.AfterFunc(result.Wait, cancel)
	q.waiters = q.waiters.with(w)
	k.waiters[g.Fleet] = k.waiters[g.Fleet].with(w)
	k.waiting++
	return cancel
}

func (s waiterSet) with(w *waiter) waiterSet {
	if s == nil {
		s = waiterSet{}
	}
	s[w] = struct{}{}
	return s
}

// admitWaiterLocked finds a place for one more. If all are taken, the fleet that has most gives one up.
func (k *Keeper) admitWaiterLocked(g *auth.Grant) (release func(), _ error) {
	own := len(k.waiters[g.Fleet])
	release, err := g.Wait(own)
	c := k.hub.Auth.Capacity()
	if err != nil || k.waiting < c.Limit/2 {
		return release, err
	}
	err = fmt.Errorf("too many requests wait for answers: they may hold half of %d connections (%s)", c.Limit, c.Setting)
	var most waiterSet
	for _, set := range k.waiters {
		if len(set) > max(len(most), own+1) {
			most = set
		}
	}
	for w := range most {
		k.wakeLocked(w, err)
		return release, nil
	}
	release()
	g.Count(auth.Refused, 1)
	return nil, err
}

// EndWaits wakes all waiting requests, and lets no further one wait.
func (k *Keeper) EndWaits() {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.isStopping.Store(true)
	for _, set := range k.waiters {
		k.wakeAllLocked(set)
	}
}

// IsStopping reports whether EndWaits has been called.
func (k *Keeper) IsStopping() bool { return k.isStopping.Load() }

func (k *Keeper) wakeAllLocked(set waiterSet) {
	for w := range set {
		k.wakeLocked(w, nil)
	}
}

func (k *Keeper) wakeLocked(w *waiter, refusal error) {
	q := w.question
	if _, isWaiting := q.waiters[w]; !isWaiting {
		return
	}
	delete(q.waiters, w)
	delete(k.waiters[q.fleet.Name], w)
	if len(k.waiters[q.fleet.Name]) == 0 {
		delete(k.waiters, q.fleet.Name)
	}
	k.waiting--
	w.timer.Stop()
	w.release()
	w.wake(refusal)
}
