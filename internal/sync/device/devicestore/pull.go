package devicestore

import (
	"errors"
	"fmt"
	"time"

	"github.com/sluice-relay/sluice/codec/synccrypt"
)

// Defer is the reason why an event is not applied yet.
type Defer uint8

// Values of Defer.
const (
	// Apply: it is known and not from the future.
	Apply Defer = iota
	// Future: it is more than MaxAhead ahead of wall time (D20).
	Future
	// Unknown: this version does not know its form or its schema.
	Unknown
)

// Event is a decrypted, authenticated event. Its slices are borrowed until the
// method returns. An event to apply has Key, Deleted and Data. A deferred one
// is stored as Plain, with the Schema version that it needs.
type Event struct {
	ID string // its HLC (D12)
	Key
	Deleted bool
	Data    []byte
	Defer   Defer
	Schema  int
	Plain   []byte
}

// Page is an answer to a pull from After.
type Page struct {
	After, Next string
	Generation  int64
	Events      []Event
	Refused     []Refusal
	Damaged     []Damage // the refused envelopes, to be fetched again (D40)
	Again       bool     // a retry: the cursor is neither checked nor stored
}

// Applied is the result of ApplyPage.
type Applied struct {
	New      int  // events that were not in the seen set
	Rows     int  // of these, those that changed a row
	Deferred int  // of these, those that were deferred
	Seen     int  // events that were in the seen set
	Copied   bool // another installation has used our id, which was replaced (D16)
	Stale    bool // the cursor or generation has moved on; nothing was changed

	Lost []LostEdit // unsent edits that the page has replaced (D32)
}

func (e *Event) examine(now time.Time) (ahead bool, err error) {
	h, err := synccrypt.ParseHLC(e.ID)
	if err != nil {
		return false, fmt.Errorf("%w: event id: %w", ErrInvalid, err)
	}
	ahead = h.Millis-now.UnixMilli() > MaxAhead.Milliseconds()
	switch {
	case e.Defer > Unknown:
		return false, fmt.Errorf("%w: event %s is deferred for reason %d", ErrInvalid, e.ID, e.Defer)
	case e.Defer != Apply && (len(e.Plain) == 0 || e.Schema < 0):
		return false, fmt.Errorf("%w: deferred event %s of %d bytes, schema %d", ErrInvalid, e.ID, len(e.Plain), e.Schema)
	case e.Defer != Apply:
		return ahead, nil
	case ahead: // otherwise a later local edit would lose to it
		return false, fmt.Errorf("%w: event %s is dated in the future", ErrInvalid, e.ID)
	case e.Deleted != (e.Data == nil):
		return false, fmt.Errorf("%w: event %s must either have a row or be a deletion", ErrInvalid, e.ID)
	}
	return false, e.Key.check()
}

var errStale = errors.New("stale")

// ApplyPage applies a page and stores its cursor in one transaction (D32), if the
// relay's cursor and generation still match. It skips events already seen and
// applies those newer than their row (DEVICESTORE-6). The clock advances to events
// that are not from the future (D20). The events that the relay returned leave its
// queue. Errors: ErrDeferredFull, ErrInvalid, ErrNoRelay.
func (s *Store) ApplyPage(id int64, p Page, now time.Time) (Applied, error) {
	if len(p.Events) > MaxPageEvents || len(p.Refused) > MaxPageEvents || len(p.Next) > MaxCursorBytes {
		return Applied{}, fmt.Errorf("%w: page of %d events and %d refusals, cursor of %d bytes",
			ErrInvalid, len(p.Events), len(p.Refused), len(p.Next))
	}
	var a Applied
	err := s.write(func(t *tx) error {
		l, err := t.relayByID(id)
		if err != nil {
			return err
		}
		if (!p.Again && l.cursor != p.After) || l.generation != p.Generation {
			return errStale
		}
		in := pageTx{tx: t, opt: &s.opt, relay: l, now: now, sum: &a, again: p.Again}
		if err := errors.Join(in.floor(), in.prefetch(p.Events)); err != nil {
			return err
		}
		for i := range p.Events {
			if err := in.take(&p.Events[i]); err != nil {
				return err
			}
		}
		if err := in.remember(); err != nil || p.Again {
			return err
		}
		if _, err := t.noteDamage(Retry{Relay: id, Generation: l.generation}, t.lastChange, now, p.Damaged...); err != nil {
			return err
		}
		l.cursor = p.Next
		return t.refuse(id, now, p.Refused)
	})
	if errors.Is(err, errStale) {
		return Applied{Stale: true}, nil
	}
	if err != nil {
		return Applied{}, err
	}
	return a, nil
}

// pageTx is the transaction that applies one page.
type pageTx struct {
	*tx
	opt     *Options
	relay   *relayState
	now     time.Time
	sum     *Applied
	again   bool             // Page.Again
	gaps    bool             // some events are missing
	renewed bool             // the installation id was replaced during this page
	lowest  string           // lowest id of a full seen set; lower ids would be trimmed
	had     map[string]bool  // ids of the page that are in the seen set, or will be
	fresh   []string         // ids to add to the seen set
	queued  map[string]entry // the relay's queue entries for this page's events
}

// floor loads the state that the page's events are checked against.
func (in *pageTx) floor() error {
	err := in.Row("SELECT EXISTS (SELECT 1 FROM damaged WHERE accepted = 0)", nil, &in.gaps)
	if err != nil {
		return err
	}
	if in.seen < int64(in.opt.SeenMax) {
		return nil
	}
	return in.Row("SELECT coalesce(min(hlc), '') FROM seen", nil, &in.lowest)
}

func (in *pageTx) take(e *Event) error {
	ahead, err := e.examine(in.now)
	if err != nil {
		return err
	}
	if err := in.detectClone(e); err != nil {
		return err
	}
	if queued, found := in.queued[e.ID]; found {
		if err := in.settle(queued); err != nil { // the relay has it (DEVICESTORE-5)
			return err
		}
	}
	if in.gaps {
		if err := in.arrived(e.ID); err != nil {
			return err
		}
	}
	if skip, err := in.skipRetracted(e); err != nil || skip {
		return err
	}
	if err := errors.Join(in.noteServed(e), in.doubtEarlier(e)); err != nil {
		return err
	}
	if in.had[e.ID] {
		in.sum.Seen++
		return in.noteSkipped(e)
	}
	if e.ID >= in.lowest {
		in.had[e.ID] = true
		in.fresh = append(in.fresh, e.ID)
	}
	in.sum.New++
	if !ahead {
		in.absorb(e.ID)
	}
	if e.Defer != Apply {
		return in.postpone(e)
	}
	unsent, err := in.threatensUnsent(e)
	if err != nil {
		return err
	}
	applied, err := in.apply(e, in.relay.id)
	if err != nil || !applied {
		return err
	}
	in.sum.Rows++
	if unsent {
		in.sum.Lost = append(in.sum.Lost, LostEdit{Key: e.Key, Winner: e.ID})
	}
	return nil
}

// apply stores the event as its row if it is newer (DEVICESTORE-6). from is the
// relay that delivered it, or 0 if unknown.
func (t *tx) apply(e *Event, from int64) (bool, error) {
	old, err := t.current(e.Key)
	if err != nil {
		return false, err
	}
	if wins, err := t.replaces(e.ID, old.HLC); !wins {
		return false, errors.Join(err, t.noteSkipped(e))
	}
	if err := t.noteLost(old, e.ID); err != nil {
		return false, err
	}
	r := Row{Key: e.Key, HLC: e.ID, Deleted: e.Deleted, Data: e.Data, Schema: max(e.Schema, 1)}
	if err := t.put(old, &r); err != nil {
		return false, err
	}
	if err := t.supersede(old.Change, &r, from); err != nil || from != 0 {
		return true, err
	}
	// Any relay may have delivered the event, and that one will not return it again.
	return true, t.Exec("UPDATE owed SET tries = ? WHERE relay IN (SELECT id FROM relays) AND hlc = ? AND change = ?",
		resend, r.HLC, r.Change)
}
