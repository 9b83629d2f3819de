package derived

import (
	"errors"
	"slices"
	"time"

	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/hub"
	"github.com/sluice-relay/sluice/internal/aep/summary"
)

const (
	// returnWait is how long after a start no summary expires, so that agents have time to
	// reconnect and show that they are alive.
	returnWait = 90 * time.Second
	// upkeepInterval is the time between the starts of two passes that erase expired summaries.
	// Each call of Upkeep does a bounded amount of work, so a pass may take several calls.
	upkeepInterval = 30 * time.Second
	// readsPerRound bounds the summaries that a round reads from the catalog for one fleet.
	readsPerRound = 32 * catalogPage
	// maxPostponed is how many passes in a row spare all open sessions because a node does not
	// say which it claims.
	maxPostponed = int(10 * time.Minute / upkeepInterval)
)

// upkeep is the state of the periodic erasing of session summaries. The history's retention does
// not remove summaries, so they need limits of their own: a maximum age, and a maximum total size
// on disk (R1610, R1611). Owned by the journal's goroutine that saves checkpoints.
type upkeep struct {
	returnBy, nextAt, measureAt time.Time
	savedBytes                  int64 // since the last measurement
	unanswered                  int   // passes in a row in which a node did not tell its claims

	// What is left of this pass.
	expiries  []*expiry
	shrinking *shrinking
}

func newUpkeep(now time.Time) upkeep {
	first := now.Add(returnWait)
	return upkeep{returnBy: first, nextAt: first, measureAt: first}
}

// Upkeep implements history.ItemSource.
func (d *State) Upkeep() (due bool) {
	now, u := time.Now(), &d.upkeep
	var errs []error
	if !now.Before(u.nextAt) && len(u.expiries) == 0 {
		u.nextAt = now.Add(upkeepInterval)
		retiring, err := d.retireFleets(now)
		errs = append(errs, err)
		due = d.beginExpiries(now.UnixMilli()) || retiring
	}
	u.expiries = slices.DeleteFunc(u.expiries, func(e *expiry) bool {
		erased, err := e.round(d.catalog.Load(), now.UnixMilli())
		due = due || erased
		errs = append(errs, err)
		return err != nil || e.isDone()
	})
	if catalog := d.catalog.Load(); catalog != nil {
		mayBegin := !due && now.After(u.returnBy) // what this round has erased is still in the catalog
		erased, err := d.shrinkCatalog(*catalog, now, mayBegin)
		due = due || erased
		errs = append(errs, err)
	}
	if err := errors.Join(errs...); err != nil {
		d.hub.Log.Warn("cannot erase old summaries from the checkpoint; trying again", "error", err)
	}
	return d.totalsAreDue() || d.hub.Summaries.NeedsSave() || due
}

// MayRest implements history.ItemSource. A summary with an owner can leave memory only once it is
// saved, and until then it may hold its fleet back (R3021, R3022).
func (d *State) MayRest() bool { return !d.hub.SummariesExceedMemory() }

// MaxAge returns the history's maximum age, or 0. Only the journal's saver may call it.
func (d *State) MaxAge() time.Duration { return d.log.MaxAge }

// beginExpiries starts a pass that erases each fleet's session summaries that are older than the
// history's maximum age, if it has one. An old session whose agent is still alive is kept, and its
// summary is marked accordingly. beginExpiries reports whether that changed a summary, so that a
// save is due.
func (d *State) beginExpiries(now int64) (changed bool) {
	if d.log.MaxAge == 0 {
		return false
	}
	d.hub.ForgetEvicted(now - 2*d.log.MaxAge.Milliseconds())
	for _, f := range d.hub.All() {
		e := &expiry{fleet: f, before: now - d.log.MaxAge.Milliseconds(), walk: catalogWalk{fleet: f.Name}}
		var kept bool
		e.silent, kept = f.Summaries.Aging(e.before, now)
		changed = changed || kept
		e.idle = f.Buffers.Idle(e.before)
		d.upkeep.expiries = append(d.upkeep.expiries, e)
	}
	if ask := d.hub.AskClaims.Load(); ask != nil {
		d.upkeep.spareClaimed(*ask, now)
	}
	return changed
}

// spareClaimed takes the open sessions that other nodes claim out of this pass (R1610). Claims
// are not in the history, so it asks: once, and only if an open session is about to expire.
func (u *upkeep) spareClaimed(ask hub.ClaimAsker, now int64) {
	open := map[string][]string{}
	for _, e := range u.expiries {
		for _, name := range e.silent {
			if e.fleet.Summaries.IsUnended(name) {
				open[e.fleet.Name] = append(open[e.fleet.Name], name)
			}
		}
	}
	if len(open) == 0 {
		u.unanswered = 0
		return
	}
	isClaimed, err := ask(open)
	u.unanswered++
	if err == nil {
		u.unanswered = 0
	}
	postpones := err != nil && u.unanswered <= maxPostponed
	for _, e := range u.expiries {
		table := e.fleet.Summaries
		e.silent = slices.DeleteFunc(e.silent, func(name string) bool {
			return table.IsUnended(name) && (table.Keep(name, isClaimed(e.fleet, name), now) || postpones)
		})
	}
}

// expiry erases a fleet's summaries that are older than the history's maximum age, unless their
// agents are still connected or were heard from recently. It evicts their replay buffers with
// them, and then the buffers of that age that have no summary (R4498, R4499).
type expiry struct {
	fleet  *hub.Fleet
	before int64    // in Unix milliseconds
	silent []string // the sessions in memory that are left
	walk   catalogWalk
	idle   []string // the sessions with an old buffer that are left
}

func (e *expiry) isDone() bool { return len(e.silent) == 0 && e.walk.isDone() && len(e.idle) == 0 }

// round does a bounded part of the work. catalog may be nil.
func (e *expiry) round(catalog *history.Catalog, now int64) (erased bool, err error) {
	erased, err = e.eraseSummaries(catalog, now)
	if err == nil && len(e.silent) == 0 && e.walk.isDone() {
		err = e.evictOrphans(catalog)
	}
	return erased, err
}

// evictOrphans evicts old buffers whose summaries did not expire here: they were lost for lack
// of room, or another relay erased them from the catalog.
func (e *expiry) evictOrphans(catalog *history.Catalog) error {
	for reads := 0; len(e.idle) > 0 && reads < readsPerRound; e.idle = e.idle[1:] {
		name := e.idle[0]
		if _, cataloged := e.fleet.Summaries.Locate(name); cataloged && catalog != nil {
			reads++
			stored, err := (*catalog).Get(history.ItemKey{Kind: history.ItemSummary, Fleet: e.fleet.Name, Name: name})
			if err != nil {
				return err
			}
			if stored.Data != nil {
				continue
			}
		}
		e.fleet.ExpireOrphan(name, e.before)
	}
	return nil
}

func (e *expiry) eraseSummaries(catalog *history.Catalog, now int64) (erased bool, err error) {
	table := e.fleet.Summaries
	erase := func(stored history.Item) {
		if !summary.IsKept(stored, now) {
			e.fleet.ExpireSession(stored.Name, e.before, now)
			erased = true
		}
	}
	for reads := 0; len(e.silent) > 0 && reads < readsPerRound; e.silent = e.silent[1:] {
		stored := history.Item{ItemKey: history.ItemKey{Kind: history.ItemSummary, Fleet: e.fleet.Name, Name: e.silent[0]}}
		if catalog != nil {
			reads++
			if stored, err = (*catalog).Get(stored.ItemKey); err != nil {
				return erased, err
			}
		}
		erase(stored)
	}
	if catalog == nil || !table.HasCataloged() {
		e.walk.class = history.Classes
		return erased, nil
	}
	err = e.walk.round(*catalog, func(it history.Item) bool {
		if _, cataloged := table.Locate(it.Name); cataloged && it.Millis < e.before {
			erase(it)
		}
		return it.Millis < e.before
	})
	return erased, err
}

// catalogWalk goes through each class of a fleet's cataloged summaries from the oldest on.
// Those with an open question come last.
type catalogWalk struct {
	fleet string
	class uint8
	after history.Cursor
}

func (w *catalogWalk) isDone() bool { return w.class == history.Classes }

// round goes on where the last one stopped. If visit returns false, the rest of the class
// is skipped.
func (w *catalogWalk) round(catalog history.Catalog, visit func(history.Item) bool) error {
	for reads := 0; !w.isDone() && reads < readsPerRound; reads += catalogPage {
		items, err := catalog.Oldest(w.fleet, w.class, w.after, catalogPage)
		if err != nil {
			return err
		}
		if slices.ContainsFunc(items, func(it history.Item) bool { return !visit(it) }) || len(items) < catalogPage {
			w.class++
			w.after = history.Cursor{}
		} else {
			w.after = items[len(items)-1].At
		}
	}
	return nil
}
