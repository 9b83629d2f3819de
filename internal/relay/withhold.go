package relay

import (
	"cmp"
	"time"

	"github.com/sluice-relay/sluice/internal/admin"
	"github.com/sluice-relay/sluice/internal/auth"
	"github.com/sluice-relay/sluice/internal/lib/tick"
	"github.com/sluice-relay/sluice/internal/lib/watch"
)

const (
	// recheckInterval is how often a withheld fleet is checked again. Its data may expire, and
	// a check that has failed may succeed.
	recheckInterval = 5 * time.Second
	// firstCheckWait is how long a start waits for the checks. Beyond it the other fleets are
	// served, and the unchecked ones get 503.
	firstCheckWait = 2 * time.Second
)

// withholder runs the checks that auth.Withholding needs, and logs their results (R3921).
// Owned by its goroutine.
type withholder struct {
	r       *Relay
	holders map[string]*opened      // by fleet, the surface that had its data at the last check
	logged  map[string]auth.Finding // by fleet, those that the log calls withheld
}

// startWithholding follows the surfaces' Restore.
func (r *Relay) startWithholding() {
	if r.cfg.AccessFile == "" {
		return
	}
	w := &withholder{r: r, holders: map[string]*opened{}, logged: map[string]auth.Finding{}}
	checked := make(chan struct{})
	go w.run(checked)
	select {
	case <-checked:
	case <-time.After(firstCheckWait):
	}
}

// afterReload implements watch.Watcher.Reloaded.
func (r *Relay) afterReload(kind string, cause watch.Cause, err error) {
	r.withholding.Wake()
	r.noteReload(kind, cause, err)
}

// run closes checked after the first round, and goes on until the relay stops.
func (w *withholder) run(checked chan<- struct{}) {
	w.checkAll()
	close(checked)
	recheck := time.NewTimer(tick.Until(recheckInterval))
	defer recheck.Stop()
	for {
		select {
		case <-recheck.C:
			recheck.Reset(tick.Until(recheckInterval))
		case <-w.r.withholding.Due():
		case <-w.r.served:
			return
		}
		w.checkAll()
	}
}

func (w *withholder) checkAll() {
	w.announce() // a search may take long
	for _, f := range w.r.withholding.List() {
		if w.r.draining.Load() {
			return
		}
		w.r.withholding.Check(f, func() (string, error) { return w.search(f.Fleet, f.Erased) })
		if _, isLogged := w.logged[f.Fleet]; !isLogged && w.r.host.Auth.Withheld(f.Fleet) != nil {
			w.announce()
		}
	}
	w.announce()
}

// search begins where it last found something, because finding nothing takes longest.
func (w *withholder) search(fleet string, until time.Time) (place string, failure error) {
	surfaces := w.r.surfaces
	if last := w.holders[fleet]; last != nil {
		surfaces = append([]*opened{last}, surfaces...)
	}
	for _, s := range surfaces {
		if s.FindFleet == nil {
			continue
		}
		place, err := s.FindFleet(fleet, until)
		if place != "" {
			w.holders[fleet] = s
			return place, nil
		}
		failure = cmp.Or(failure, err)
	}
	delete(w.holders, fleet)
	return "", failure
}

// announce logs what has changed, and ends the connections of the newly withheld fleets.
func (w *withholder) announce() {
	r := w.r
	isListed := map[string]bool{}
	for _, f := range r.withholding.List() {
		isListed[f.Fleet] = true
		last, isLogged := w.logged[f.Fleet]
		isKnown := isLogged && last.Erased.Equal(f.Erased)
		erased := f.Erased.UTC().Format(time.RFC3339Nano)
		switch {
		case r.draining.Load():
		case f.Place != "" && (!isKnown || last.Place == ""):
			w.logged[f.Fleet] = f
			r.endRevoked()
			r.log.Error("a fleet is withheld, because this relay holds data from before its name was erased",
				"fleet", f.Fleet, "erased", erased, "found_in", f.Place, "advice", admin.WithheldAdvice)
		case f.Err != nil && !isKnown:
			w.logged[f.Fleet] = f
			r.log.Warn("a fleet is withheld until this relay can check its data", "fleet", f.Fleet, "erased", erased, "error", f.Err)
		}
	}
	for fleet := range w.logged {
		if !isListed[fleet] {
			delete(w.logged, fleet)
			delete(w.holders, fleet)
			r.log.Info("a withheld fleet is served again", "fleet", fleet)
		}
	}
}
