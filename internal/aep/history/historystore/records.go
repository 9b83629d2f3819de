package historystore

import (
	"context"
	"database/sql"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/lib/sqldb"
)

// createQuestions makes the tables of kept questions (R5001). Like usage_totals, they are no part
// of the schema's version. The triggers are in the file, so a release that does not know the
// tables erases a fleet's records too.
//
// A record names its fleet by the number of a holder. An erasure marks that holder, which hides
// any number of records at once. They go with the fleet's items (erasures.go).
//
// A revision is at least the time of its write in Unix microseconds, so the table needs no index
// of times. The other times are in Unix milliseconds. A holder's era is its records' lowest.
const createQuestions = `
CREATE TABLE question_holders (
	number INTEGER PRIMARY KEY, fleet TEXT NOT NULL, era INTEGER NOT NULL,
	erased INTEGER NOT NULL DEFAULT 0, records INTEGER NOT NULL DEFAULT 0, charge INTEGER NOT NULL DEFAULT 0
);
CREATE UNIQUE INDEX question_holders_fleets ON question_holders (fleet) WHERE NOT erased;
CREATE TABLE questions (
	revision INTEGER PRIMARY KEY, holder INTEGER NOT NULL, id TEXT NOT NULL, changed INTEGER NOT NULL,
	live INTEGER NOT NULL, charge INTEGER NOT NULL, until INTEGER NOT NULL, era INTEGER NOT NULL, data BLOB NOT NULL
);
CREATE UNIQUE INDEX questions_ids ON questions (holder, id);
CREATE INDEX questions_holders ON questions (holder);
CREATE INDEX questions_until ON questions (until);
CREATE INDEX questions_live ON questions (revision) WHERE live;
CREATE TRIGGER question_added AFTER INSERT ON questions BEGIN
	UPDATE question_holders SET records = records + 1, charge = charge + new.charge, era = min(era, new.era) WHERE number = new.holder;
END;
CREATE TRIGGER question_changed AFTER UPDATE ON questions WHEN (new.charge, new.era) <> (old.charge, old.era) BEGIN
	UPDATE question_holders SET charge = charge + new.charge - old.charge, era = min(era, new.era) WHERE number = new.holder;
END;
CREATE TRIGGER question_removed AFTER DELETE ON questions BEGIN
	UPDATE question_holders SET records = records - 1, charge = charge - old.charge WHERE number = old.holder;
	DELETE FROM question_holders WHERE number = old.holder AND records = 0;
END;
CREATE TRIGGER hide_questions AFTER INSERT ON erasures BEGIN
	UPDATE question_holders SET erased = 1 WHERE fleet = new.fleet AND NOT erased;
END;
CREATE TRIGGER purge_questions BEFORE INSERT ON history_meta WHEN new.key = 'purged_to' BEGIN
	DELETE FROM questions WHERE holder IN (SELECT number FROM question_holders WHERE erased);
END;
`

// Keys of the meta table. Each holds a revision.
const (
	recordsToKey  = "questions_to"          // the latest; the tables exist if this does
	scrubToKey    = "questions_scrub_to"    // the latest that asks for a scrub
	scrubbedToKey = "questions_scrubbed_to" // the latest that has had it
)

// The queries of records. CROSS JOIN fixes the order of the loops.
const (
	recordColumns = "SELECT h.fleet, q.id, q.revision, q.changed, q.live, q.charge, q.until, q.era, q.data FROM "
	ofAnyFleet    = " CROSS JOIN question_holders h WHERE h.number = q.holder AND NOT h.erased AND "
	ofOneFleet    = " WHERE h.fleet = ? AND NOT h.erased AND q.holder = h.number AND "
	byID          = recordColumns + "question_holders h CROSS JOIN questions q INDEXED BY questions_ids" + ofOneFleet
	byRevision    = "q.revision > ? ORDER BY q.revision"

	selectRecord  = byID + "q.id = ?"
	selectSession = byID + "q.id < ? AND q.id > ? ORDER BY q.id"
	selectLive    = recordColumns + "questions q INDEXED BY questions_live" + ofAnyFleet + "q.live AND " + byRevision
	selectAll     = recordColumns + "questions q" + ofAnyFleet + "q.changed >= ? AND " + byRevision
	selectFleet   = recordColumns + "question_holders h CROSS JOIN questions q INDEXED BY questions_holders" + ofOneFleet +
		"q.changed >= ? AND " + byRevision
)

// pageRecords bounds the records of one read or removal, as sliceBytes bounds their size.
const pageRecords = 256

// records implements history.Records.
type records struct {
	log *Log

	mu         sync.Mutex
	queue      []*swap
	committing bool          // a goroutine empties the queue
	news       chan struct{} // closed when there may be later records; nil if nobody waits

	seen atomic.Int64 // the latest revision that a look has found

	// mayCarry lets swaps join the commits of events. It is false after an error, so that a
	// damaged table does not stop those. Guarded by Log.writing.
	mayCarry bool

	// nextUntil is when a record is next due for removal, or 0. Owned by the background goroutine.
	nextUntil int64
}

var _ history.RecordLog = (*Log)(nil)

// Records implements history.RecordLog.
func (l *Log) Records() history.Records { return &l.records }

// Get implements history.Records.
func (r *records) Get(_ context.Context, fleet, id string) (history.Stored, error) {
	page, _, err := r.readPage(selectRecord, fleet, id)
	if len(page) == 0 {
		return history.Stored{Fleet: fleet, ID: id}, err
	}
	return page[0], err
}

// List implements history.Records.
func (r *records) List(ctx context.Context, q history.RecordQuery, visit func(history.Stored) bool) error {
	since := q.Since.UnixMilli()
	after := max(int64(min(q.After, math.MaxInt64)), since*1000-1)
	if q.AllFleets {
		return r.scan(ctx, selectAll, []any{since, after}, revisionOf, visit)
	}
	return r.scan(ctx, selectFleet, []any{q.Fleet, since, after}, revisionOf, visit)
}

// OfSession implements history.Records. A slash is the character after a dot.
func (r *records) OfSession(ctx context.Context, fleet, session string, visit func(history.Stored) bool) error {
	return r.scan(ctx, selectSession, []any{fleet, session + "/", session + "."}, func(s history.Stored) any { return s.ID }, visit)
}

// Charges implements history.Records.
func (r *records) Charges(context.Context) (map[string]int64, error) {
	charges := map[string]int64{}
	err := r.log.db.Read(func(c *sqldb.Conn) error {
		return c.Rows("SELECT fleet, charge FROM question_holders WHERE NOT erased", nil, func(rows *sql.Rows) error {
			var fleet string
			var charge int64
			err := rows.Scan(&fleet, &charge)
			charges[fleet] = charge
			return err
		})
	})
	return charges, unlessMissingTable(err)
}

// Follow implements history.Records.
func (r *records) Follow(ctx context.Context, visit func(history.Stored), ready func()) error {
	news := r.awaitNews()
	latest, err := r.number(recordsToKey)
	if err != nil {
		return err
	}
	err = r.scan(ctx, selectLive, []any{0}, revisionOf, func(s history.Stored) bool {
		visit(s)
		return true
	})
	if err != nil {
		return err
	}
	ready()
	for after := uint64(latest); err == nil; {
		select {
		case <-news:
		case <-ctx.Done():
			return ctx.Err()
		}
		news = r.awaitNews()
		err = r.List(ctx, history.RecordQuery{AllFleets: true, After: after}, func(s history.Stored) bool {
			visit(s)
			after = s.Revision
			return true
		})
	}
	return err
}

func (r *records) awaitNews() <-chan struct{} {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.news == nil {
		r.news = make(chan struct{})
	}
	return r.news
}

func (r *records) announce() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.news != nil {
		close(r.news)
		r.news = nil
	}
}

// look finds other relays' writes. The log's poller and its upkeep call it when the file has
// changed, so records need no timer. An error is left to the follower's read.
func (r *records) look() {
	latest, err := r.number(recordsToKey)
	if err != nil || r.seen.Swap(latest) != latest {
		r.announce()
	}
}

func (r *records) number(key string) (n int64, err error) {
	err = r.log.db.Read(func(c *sqldb.Conn) (err error) {
		n, _, err = schema.Number(c, key)
		return err
	})
	return n, err
}

func revisionOf(s history.Stored) any { return s.Revision }

// scan reads page by page, and holds no connection during a visit. The last argument says where
// a page begins, and placeOf returns it for the page that follows a record.
func (r *records) scan(ctx context.Context, query string, args []any, placeOf func(history.Stored) any, visit func(history.Stored) bool) error {
	for ctx.Err() == nil {
		page, isFull, err := r.readPage(query, args...)
		if err != nil {
			return err
		}
		isStopped := slices.ContainsFunc(page, func(s history.Stored) bool { return !visit(s) })
		if isStopped || !isFull {
			return nil
		}
		args[len(args)-1] = placeOf(page[len(page)-1])
	}
	return ctx.Err()
}

func (r *records) readPage(query string, args ...any) (page []history.Stored, isFull bool, err error) {
	bytes := 0
	err = r.log.db.Read(func(c *sqldb.Conn) error {
		return c.Rows(query, args, func(rows *sql.Rows) error {
			var s history.Stored
			var changed, until int64
			if err := rows.Scan(&s.Fleet, &s.ID, &s.Revision, &changed, &s.Live, &s.Charge, &until, &s.Era, &s.Data); err != nil {
				return err
			}
			s.Changed, s.Until = time.UnixMilli(changed), time.UnixMilli(until)
			page = append(page, s)
			bytes += len(s.Data)
			isFull = len(page) == pageRecords || bytes >= sliceBytes
			if isFull {
				return errEnough
			}
			return nil
		})
	})
	if isFull {
		return page, true, nil
	}
	return page, false, unlessMissingTable(err)
}
