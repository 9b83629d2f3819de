package devicestore

import (
	"database/sql"
	"errors"
	"time"

	"github.com/sluice-relay/sluice/codec/synccrypt"
)

// detectClone finds the copies that Identify cannot see: a cloned disk, a
// snapshot, a backup written over the file. Either the event has our id and is
// ahead of our clock (DEVICESTORE-3), or a different local edit has its event
// id. A relay drops such an edit as a duplicate, so it gets a new event id
// (D16).
func (in *pageTx) detectClone(e *Event) error {
	h, err := synccrypt.ParseHLC(e.ID)
	if err != nil {
		return err
	}
	ours := h.Device == in.device
	lost, err := in.displacedBy(e, ours)
	cloned := lost != nil || (ours && e.ID > in.lastHLC)
	if err != nil || !cloned {
		return err
	}
	if !in.renewed { // only under an unused id is the next tick certain to be free
		in.renewed, in.sum.Copied = true, ours
		err = in.renewID()
	}
	if err != nil || lost == nil {
		return err
	}
	return in.reissueAfter(h, lost)
}

// reissueAfter stores an edit under the tick that follows h, so that later edits
// still win, and queues it for every relay.
func (t *tx) reissueAfter(h synccrypt.HLC, e *Event) error {
	h, err := synccrypt.Tick(h, time.Time{}, t.device)
	if err != nil {
		return err
	}
	e.ID = h.String()
	t.absorb(e.ID)
	if _, err := t.apply(e, 0); err != nil {
		return err
	}
	return t.queueForAll(insertQueued, e.ID, t.lastChange, true)
}

const selectDisplaced = `SELECT r.tbl, r.id, r.deleted, r.data, r.schema FROM owed o
	CROSS JOIN rows r ON r.change = o.change AND r.hlc = o.hlc
	WHERE o.relay = ? AND o.hlc = ? AND NOT (r.tbl = ? AND r.id = ? AND r.data IS ?)`

// displacedBy returns the locally written row that is queued for the relay under
// the event's id, or nil if there is none or the event is that row.
func (in *pageTx) displacedBy(e *Event, ours bool) (*Event, error) {
	queued, found := in.queued[e.ID]
	if !found || (queued.seed && !ours) || e.Defer == Unknown {
		return nil, nil
	}
	var r Event
	err := in.Row(selectDisplaced, []any{in.relay.id, e.ID, e.Table, e.Key.ID, e.Data},
		&r.Table, &r.Key.ID, &r.Deleted, &r.Data, &r.Schema)
	if errors.Is(err, sql.ErrNoRows) {
		return nil, nil
	}
	return &r, err
}
