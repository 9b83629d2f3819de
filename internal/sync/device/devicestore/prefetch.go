package devicestore

import (
	"database/sql"
	"slices"
	"strings"
)

// lookupBatch is how many ids or keys one statement looks up or inserts. A
// statement's overhead is about as large as one event's work, so three of the
// four statements that a new event needs are batched.
const lookupBatch = 64

var (
	selectSeen   = "SELECT hlc FROM seen WHERE hlc IN (?" + strings.Repeat(", ?", lookupBatch-1) + ")"
	insertSeen   = "INSERT OR IGNORE INTO seen (hlc) VALUES (?)" + strings.Repeat(", (?)", lookupBatch-1)
	selectQueued = "SELECT hlc, seed, ack FROM owed WHERE relay = ? AND hlc IN (?" + strings.Repeat(", ?", lookupBatch-1) + ")"
	selectKeys   = "WITH k (tbl, id) AS (VALUES (?, ?)" + strings.Repeat(", (?, ?)", lookupBatch-1) + ") " +
		"SELECT r.tbl, r.id, r.change, r.hlc, r.deleted FROM k CROSS JOIN rows r ON r.tbl = k.tbl AND r.id = k.id"
)

// prefetch reads, for a page, the ids already seen, the relay's queue entries and
// the rows to be changed. The rows and ids stay current for the rest of the
// transaction; a queue entry may be deleted before it is settled.
func (in *pageTx) prefetch(events []Event) error {
	in.had = make(map[string]bool, len(events))
	in.known = make(map[Key]Row, len(events))
	in.queued = make(map[string]entry)
	for part := range slices.Chunk(events, lookupBatch) {
		ids, keys := append(make([]any, 0, lookupBatch+1), in.relay.id), make([]any, 0, 2*lookupBatch)
		for i := range lookupBatch {
			e := &part[min(i, len(part)-1)] // repeats do no harm
			ids, keys = append(ids, e.ID), append(keys, e.Table, e.Key.ID)
			if e.Defer == Apply {
				in.known[e.Key] = Row{Key: e.Key}
			}
		}
		if err := in.prefetchQueued(ids); err != nil {
			return err
		}
		err := in.Rows(selectSeen, ids[1:], func(r *sql.Rows) error {
			var hlc string
			err := r.Scan(&hlc)
			in.had[hlc] = true
			return err
		})
		if err != nil {
			return err
		}
		err = in.Rows(selectKeys, keys, func(r *sql.Rows) error {
			var row Row
			err := r.Scan(&row.Table, &row.ID, &row.Change, &row.HLC, &row.Deleted)
			in.known[row.Key] = row
			return err
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// prefetchQueued reads queue entries. args is the relay followed by event ids.
func (in *pageTx) prefetchQueued(args []any) error {
	if in.relay.unsent+in.relay.unseen == 0 {
		return nil
	}
	return in.Rows(selectQueued, args, func(r *sql.Rows) error {
		e := entry{relay: in.relay.id}
		err := r.Scan(&e.hlc, &e.seed, &e.ack)
		in.queued[e.hlc] = e
		return err
	})
}

// remember adds the page's ids to the seen set and trims its lowest ids.
func (in *pageTx) remember() error {
	slices.Sort(in.fresh)
	for part := range slices.Chunk(in.fresh, lookupBatch) {
		ids := make([]any, 0, lookupBatch)
		for i := range lookupBatch {
			ids = append(ids, part[min(i, len(part)-1)])
		}
		n, err := in.Change(insertSeen, ids...)
		if err != nil {
			return err
		}
		in.seen += n
	}
	over := in.seen - int64(in.opt.SeenMax)
	if over <= 0 {
		return nil
	}
	n, err := in.Change("DELETE FROM seen WHERE hlc IN (SELECT hlc FROM seen ORDER BY hlc LIMIT ?)", over)
	in.seen -= n
	return err
}
