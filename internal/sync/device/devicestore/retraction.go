package devicestore

import (
	"database/sql"
	"encoding/json"
	"errors"
	"slices"
	"time"

	"github.com/sluice-relay/sluice/codec/synccrypt"
)

// RetractionTable is the table whose rows withdraw events that carry a wrong
// time (D24).
const RetractionTable = "sluice.retraction"

const (
	// maxRetractions bounds the retractions that a device obeys.
	maxRetractions = 1000
	// resend is a special value of a queue entry's tries: the relay's acknowledgement
	// alone removes such an entry. The relay probably has the event already, before our
	// cursor, so no pull brings it back.
	resend = -1

	isRetraction = "tbl = '" + RetractionTable + "' AND deleted = 0"
	// inRange is the condition for the ids from ?1 to ?2 that ?2's author wrote.
	inRange = "hlc BETWEEN ?1 AND ?2 AND substr(hlc, 20) = substr(?2, 20)"
)

// retraction withdraws the events of one author from First to Last. Their
// replacements are stamped at or after Since, in Unix milliseconds.
type retraction struct {
	First string `json:"first"`
	Last  string `json:"last"`
	Since int64  `json:"since"`

	change int64 // of its row
}

// parseRetraction reads a row of RetractionTable, and reports whether it is
// well formed.
func parseRetraction(id string, data []byte) (r retraction, ok bool) {
	ok = json.Unmarshal(data, &r) == nil && r.id() == id && author(r.First) != "" && r.covers(r.First)
	return r, ok
}

func (r retraction) id() string { return r.First + "/" + r.Last }

func (r retraction) covers(id string) bool {
	return r.First <= id && id <= r.Last && author(id) == author(r.Last)
}

// author returns the device id in an event id, "" if it is malformed.
func author(id string) string {
	h, _ := synccrypt.ParseHLC(id)
	return h.Device
}

// retractions reads the well-formed retractions, once in a transaction.
func (t *tx) retractions() ([]retraction, error) {
	if t.retracting != nil {
		return t.retracting, nil
	}
	t.retracting = []retraction{}
	err := t.Rows(rowColumns+"WHERE "+isRetraction+" ORDER BY id LIMIT ?", []any{maxRetractions}, func(rows *sql.Rows) error {
		row, err := scanRow(rows)
		if r, ok := parseRetraction(row.ID, row.Data); ok {
			r.change = row.Change
			t.retracting = append(t.retracting, r)
		}
		return err
	})
	return t.retracting, err
}

// retractionOf returns the retraction that covers an event, or nil.
func (t *tx) retractionOf(id string) (*retraction, error) {
	list, err := t.retractions()
	if i := slices.IndexFunc(list, func(r retraction) bool { return r.covers(id) }); i >= 0 {
		return &list[i], err
	}
	return nil, err
}

// skipRetracted reports whether an event of the page is retracted. If so, the
// relay missed the purge or was restored to before it, and a device that holds
// the replacement scrubs the stream.
func (in *pageTx) skipRetracted(e *Event) (bool, error) {
	r, err := in.retractionOf(e.ID)
	if err != nil || r == nil {
		return false, err
	}
	row, err := in.current(e.Key)
	if err != nil || row.HLC < before(r.Since) {
		return true, err
	}
	if stale, err := in.retractionOf(row.HLC); err != nil || stale != nil {
		return true, err
	}
	return true, in.Exec("INSERT OR IGNORE INTO scrubs VALUES (?, ?, ?, ?)", in.relay.id, e.Table, e.Key.ID, r.id())
}

const selectNewRetraction = "SELECT id FROM rows WHERE " + isRetraction + " AND +change > (SELECT retractions_change FROM state WHERE one = 1) LIMIT 1"

// ApplyRetractions acts on the retractions that were written or pulled since
// the last call (D24). Without any it costs one read.
func (s *Store) ApplyRetractions() error {
	if fresh, err := s.texts(selectNewRetraction); err != nil || len(fresh) == 0 {
		return err
	}
	return s.write(func(t *tx) error {
		list, err := t.retractions()
		for _, r := range list {
			if err == nil && r.change > t.retractionsChange {
				err = errors.Join(t.resendPurged(r), t.dropRetracted(r), t.rewindIfApplied(r))
			}
		}
		err = errors.Join(err, t.resendDeferred())
		for _, r := range list { // after all the resends, which may have queued some
			err = errors.Join(err, t.dequeue(inRange, r.First, r.Last))
		}
		t.retractionsChange = t.lastChange
		return errors.Join(err, t.rewindIfDoubted())
	})
}

// resendPurged queues for every relay the rows that a scrub may have purged: those
// stamped since the repair, or backdated to just before it, that were here before
// the retraction. A doubted row stays back, because it would undo the repair.
func (t *tx) resendPurged(r retraction) error {
	return t.queueForAll(insertQueuedAs+"SELECT ?, hlc, change, hlc NOT IN (SELECT hlc FROM outbox), 0, ? FROM rows WHERE hlc > ? AND change <= ?"+
		" AND "+notPurged,
		resend, before(r.Since-1), r.change)
}

// resendDeferred queues for every relay the events from the future, which a scrub
// may have purged too. Their author doubts them then, and does not send them again.
func (t *tx) resendDeferred() error {
	const wanted = " AND kind = 1 AND " + notPurged
	if len(t.relays) == 0 {
		return nil
	}
	n, err := t.Change(insertCarried + wanted)
	if err != nil {
		return err
	}
	t.outbox += n
	t.unsealed += n
	return t.queueForAll(insertQueuedAs+"SELECT ?, hlc, 0, 0, 0, ? "+carriable+wanted, resend)
}

// dropRetracted forgets retracted events. It also drops the author's deferred events
// before First that were in the future at the repair: they are superseded
// versions that the repairing device did not know of.
func (t *tx) dropRetracted(r retraction) error {
	n, err := t.Change("DELETE FROM seen WHERE "+inRange, r.First, r.Last)
	t.seen -= n
	return errors.Join(err, t.dropDeferred(inRange, min(r.First, horizon(time.UnixMilli(r.Since))), r.Last))
}

// rewindIfApplied reads all relays again if retracted events have become rows
// here, because their replacements were then skipped as older.
func (t *tx) rewindIfApplied(r retraction) error {
	n, err := t.Int("SELECT EXISTS (SELECT 1 FROM rows WHERE "+inRange+")", r.First, r.Last)
	if err != nil || n == 0 {
		return err
	}
	return t.rewind()
}

// rewind makes the next pulls merge every event of every relay again.
func (t *tx) rewind() error {
	for i := range t.relays {
		t.relays[i].cursor = ""
	}
	t.seen = 0
	return t.Exec("DELETE FROM seen")
}
