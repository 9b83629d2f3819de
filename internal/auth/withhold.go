package auth

import (
	"maps"
	"slices"
	"sync"
	"time"
)

// This file keeps a fleet's next owner from the data of its last (R3921).
//
// The access file says when a name was erased. A relay that has recorded that erasure
// serves the fleet. Any other must first check that it holds no data of the fleet from
// before that time. The time is read from the same file as the tokens, and a fleet without
// a verdict for that very time is withheld. So no token is ever ahead of its check.

// Reasons for not serving a fleet. Both match ErrBusy, so that clients get 503 and keep
// their tokens.
var (
	ErrWithheld error = busyError("the fleet is withheld, because this relay holds data from before " +
		"its name was erased; the relay's log says what to do")
	errUnchecked error = busyError("the relay is checking that it holds no data from before the fleet's name was erased")
)

type busyError string

func (e busyError) Error() string      { return string(e) }
func (busyError) Is(target error) bool { return target == ErrBusy }

// Withholding knows which fleets a relay must not serve. Any goroutine.
type Withholding struct {
	// Immutable after construction.
	auth *Auth
	due  chan struct{}

	mu sync.Mutex // nothing is locked under it
	// Guarded by mu.
	recorded map[string]time.Time // each name's latest erasure on this relay
	findings map[string]*Finding  // by fleet; replaced, never changed
}

// Finding is what a relay has found out about a fleet whose erasure it has not recorded.
// With neither Place nor Err, the check is not finished, or IsClear is set.
type Finding struct {
	Fleet   string
	Erased  time.Time // by the access file
	Place   string    // where the relay holds earlier data
	Err     error     // why it cannot tell
	IsClear bool      // it holds none
}

// StartWithholding makes Withheld work. Call it once, before the relay serves. The caller
// then has to run the checks.
func (a *Auth) StartWithholding() *Withholding {
	a.withholding = &Withholding{
		auth: a, due: make(chan struct{}, 1),
		recorded: map[string]time.Time{}, findings: map[string]*Finding{},
	}
	return a.withholding
}

// Withheld returns why a fleet's tokens get nothing now, or nil. Only [ErrWithheld] is a
// reason to end open connections. It never blocks.
//
// The grants of all fleets belong to the default fleet, which cannot be erased. So the
// operator can still look at the data, and erase it.
func (a *Auth) Withheld(fleet string) error {
	w := a.withholding
	at, isErased := a.ErasedNames()[fleet]
	if w == nil || !isErased {
		return nil
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	switch f := w.findingLocked(fleet, at); {
	case f.IsClear:
		return nil
	case f.Place != "":
		return ErrWithheld
	}
	return errUnchecked
}

func (w *Withholding) findingLocked(fleet string, at time.Time) Finding {
	if !w.recorded[fleet].Before(at) {
		return Finding{Fleet: fleet, Erased: at, IsClear: true}
	}
	if f := w.findings[fleet]; f != nil && f.Erased.Equal(at) {
		return *f
	}
	return Finding{Fleet: fleet, Erased: at}
}

// NoteErasure says that no surface serves what a fleet has stored up to a time any more.
// The zero time takes that back.
func (a *Auth) NoteErasure(fleet string, at time.Time) {
	w := a.withholding
	if w == nil {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.recorded[fleet] = at
	w.Wake()
}

// NoteData says that the relay is about to take in data of a fleet that was stored at a
// time, perhaps long ago. It reports whether that data makes it withhold the fleet.
func (a *Auth) NoteData(fleet, place string, stored time.Time) bool {
	w := a.withholding
	if w == nil {
		return false
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	at, isErased := a.ErasedNames()[fleet]
	if f := w.findings[fleet]; f != nil && !f.Erased.Equal(at) {
		delete(w.findings, fleet) // it would count again if the file got its time back
	}
	if !isErased || stored.UnixMilli() > at.UnixMilli() || !w.recorded[fleet].Before(at) {
		return false
	}
	w.findings[fleet] = &Finding{Fleet: fleet, Erased: at, Place: place}
	w.Wake()
	return true
}

// ForgetChecks says that the relay's data is being replaced, so that all checks are repeated.
func (a *Auth) ForgetChecks() {
	w := a.withholding
	if w == nil {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	for fleet, f := range w.findings {
		w.findings[fleet] = &Finding{Fleet: fleet, Erased: f.Erased, Place: f.Place}
	}
	w.Wake()
}

// Wake makes Due ready. It never blocks.
func (w *Withholding) Wake() {
	select {
	case w.due <- struct{}{}:
	default:
	}
}

// Due is ready when the list of withheld fleets may have changed.
func (w *Withholding) Due() <-chan struct{} { return w.due }

// List returns the fleets that are not served, by name.
func (w *Withholding) List() (list []Finding) {
	erased := w.auth.ErasedNames()
	for _, fleet := range slices.Sorted(maps.Keys(erased)) {
		w.mu.Lock()
		f := w.findingLocked(fleet, erased[fleet])
		w.mu.Unlock()
		if !f.IsClear {
			list = append(list, f)
		}
	}
	return list
}

// Check repeats the check of a fleet from List. search returns where the relay holds the
// fleet's data from up to f.Erased, or "". One goroutine at a time may call it.
func (w *Withholding) Check(f Finding, search func() (place string, err error)) {
	w.mu.Lock()
	before := new(w.findingLocked(f.Fleet, f.Erased))
	if before.IsClear {
		w.mu.Unlock()
		return
	}
	w.findings[f.Fleet] = before
	w.mu.Unlock()

	place, err := search()
	if err != nil {
		place = before.Place // what was found is there until a search says otherwise
	}

	w.mu.Lock()
	defer w.mu.Unlock()
	if w.findings[f.Fleet] == before { // otherwise data has come, which the search may have missed
		w.findings[f.Fleet] = &Finding{Fleet: f.Fleet, Erased: f.Erased, Place: place, Err: err, IsClear: place == "" && err == nil}
	}
}
