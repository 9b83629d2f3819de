package devicestore

import (
	"database/sql"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/sluice-relay/sluice/codec/synccrypt"
	"github.com/sluice-relay/sluice/internal/lib/sqldb"
)

// state is the single row of the state table: the clock and the counters.
type state struct {
	owner, device, lastHLC      string
	schema                      int // of the app's rows
	lastChange                  int64
	live, tombstones            int64
	deferred, deferredBytes     int64
	seen, outbox, unsealed, due int64 // due: streams to be compacted

	sharedHLC         string // greatest HLC that was absorbed or released; edits above it are unsent
	agreedAt          int64  // when this clock and a relay's last agreed, in Unix milliseconds
	clockAhead        bool   // sharedHLC was in the future at the last CheckClock
	clockDisputed     bool   // the wall clock was ahead of all relays at the last CheckClock
	retractionsChange int64  // retractions up to this change were applied
}

func (st *state) load(c *sqldb.Conn) error {
	err := c.Row(`SELECT owner, device, last_hlc, last_change, live, tombstones, deferred, deferred_bytes,
		seen, outbox, unsealed, purges, schema, shared_hlc, agreed_at, clock_ahead, clock_disputed, retractions_change FROM state`, nil,
		&st.owner, &st.device, &st.lastHLC, &st.lastChange,
		&st.live, &st.tombstones, &st.deferred, &st.deferredBytes, &st.seen, &st.outbox, &st.unsealed, &st.due,
		&st.schema, &st.sharedHLC, &st.agreedAt, &st.clockAhead, &st.clockDisputed, &st.retractionsChange)
	if errors.Is(err, sql.ErrNoRows) {
		return fmt.Errorf("%w: it has no state", ErrUnreadable)
	}
	return err
}

func (st *state) save(c *sqldb.Conn) error {
	return c.Exec(`UPDATE state SET owner = ?, last_hlc = ?, last_change = ?, live = ?, tombstones = ?,
		deferred = ?, deferred_bytes = ?, seen = ?, outbox = ?, unsealed = ?, purges = ?,
		schema = ?, shared_hlc = ?, agreed_at = ?, clock_ahead = ?, clock_disputed = ?, retractions_change = ?`, st.owner, st.lastHLC,
		st.lastChange, st.live, st.tombstones, st.deferred, st.deferredBytes, st.seen, st.outbox, st.unsealed, st.due,
		st.schema, st.sharedHLC, st.agreedAt, st.clockAhead, st.clockDisputed, st.retractionsChange)
}

// clock returns the last HLC; no row has a greater one (DEVICESTORE-3).
func (st *state) clock() (synccrypt.HLC, error) {
	if st.lastHLC == "" {
		return synccrypt.HLC{}, nil
	}
	h, err := synccrypt.ParseHLC(st.lastHLC)
	if err != nil {
		return h, fmt.Errorf("%w: clock: %w", ErrUnreadable, err)
	}
	return h, nil
}

// count adds n to the counter of tombstones or live rows.
func (st *state) count(deleted bool, n int64) {
	if deleted {
		st.tombstones += n
	} else {
		st.live += n
	}
}

// relayState holds the fields of a relay that a transaction may change.
type relayState struct {
	id, generation, acks  int64
	unsent, unseen, blobs int64
	cursor                string
	acked, reseeding      bool
}

const (
	selectRelayStates = `SELECT id, generation, acks, owed, unseen, blobs, cursor, acked, reseeding
		FROM relays ORDER BY id`
	updateRelayState = `UPDATE relays SET generation = ?, acks = ?, owed = ?, unseen = ?, blobs = ?, cursor = ?,
		acked = ?, reseeding = ? WHERE id = ?`
)

// tx is a write transaction. It caches the state and the relays, and saves any
// changes before it commits.
type tx struct {
	*sqldb.Conn
	state
	relays []relayState
	known  map[Key]Row // prefetched rows, without data; may be nil

	retracting     []retraction // nil until retractions has read them
	lastDoubted    *string      // the greatest id in the table doubted; nil until read
	restampedUntil *string      // the greatest original stamp in the table restamped; nil until read
}

// write runs f in a transaction, which is durable if write returns nil
// (DEVICESTORE-1).
func (s *Store) write(f func(*tx) error) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return ErrClosed
	}
	_, err := s.db.Transaction(func(c *sqldb.Conn) error {
		t := &tx{Conn: c}
		if err := t.load(c); err != nil {
			return err
		}
		if err := t.loadRelayStates(); err != nil {
			return err
		}
		state, relays := t.state, slices.Clone(t.relays)
		if err := f(t); err != nil {
			return err
		}
		if t.state != state {
			if err := t.save(c); err != nil {
				return err
			}
		}
		return t.saveRelays(relays)
	})
	if err == nil && sqldb.Size(s.path+"-wal") > sqldb.WALKeepBytes {
		s.db.CheckpointPaused() // reads have kept the WAL from restarting
	}
	return err
}

func (t *tx) loadRelayStates() error {
	return t.Rows(selectRelayStates, nil, func(r *sql.Rows) error {
		var l relayState
		err := r.Scan(&l.id, &l.generation, &l.acks, &l.unsent, &l.unseen, &l.blobs, &l.cursor, &l.acked, &l.reseeding)
		t.relays = append(t.relays, l)
		return err
	})
}

// saveRelays stores the relays that changed. Reseeding ends when a relay has
// nothing left to push.
func (t *tx) saveRelays(before []relayState) error {
	for _, l := range t.relays {
		l.reseeding = l.reseeding && l.unsent > 0
		i := slices.IndexFunc(before, func(b relayState) bool { return b.id == l.id })
		if i >= 0 && before[i] == l {
			continue
		}
		if err := t.Exec(updateRelayState, l.generation, l.acks, l.unsent, l.unseen, l.blobs, l.cursor,
			l.acked, l.reseeding, l.id); err != nil {
			return err
		}
	}
	return nil
}

// relayByID returns a relay's state, or ErrNoRelay. The pointer is valid until
// t.relays changes.
func (t *tx) relayByID(id int64) (*relayState, error) {
	for i := range t.relays {
		if t.relays[i].id == id {
			return &t.relays[i], nil
		}
	}
	return nil, fmt.Errorf("%w: %d", ErrNoRelay, id)
}

// hasQueued reports whether any relay has an event that is unsent, or sent but not
// yet pulled back.
func (t *tx) hasQueued() bool {
	return slices.ContainsFunc(t.relays, func(l relayState) bool { return l.unsent+l.unseen > 0 })
}

// absorb moves the clock to an event of another device (D20).
func (t *tx) absorb(hlc string) {
	t.lastHLC = max(t.lastHLC, hlc)
	t.sharedHLC = max(t.sharedHLC, hlc)
}

// state reads the clock and the counts.
func (s *Store) state() (st state, err error) {
	err = s.db.Read(st.load)
	return st, err
}

// AgreedAt returns when the wall clock last agreed with a relay's, to within a
// minute, and the zero time if it never has.
func (s *Store) AgreedAt() (time.Time, error) {
	st, err := s.state()
	return fromMillis(st.agreedAt), err
}

// toMillis converts t for storage; the zero time becomes 0.
func toMillis(t time.Time) int64 {
	if t.IsZero() {
		return 0
	}
	return t.UnixMilli()
}

func fromMillis(ms int64) time.Time {
	if ms == 0 {
		return time.Time{}
	}
	return time.UnixMilli(ms).UTC()
}

// errEnough ends a walk over rows early.
var errEnough = errors.New("enough")

// rowsUntil is like Conn.Rows, but scan may stop it by returning errEnough.
func rowsUntil(c *sqldb.Conn, query string, args []any, scan func(*sql.Rows) error) error {
	err := c.Rows(query, args, scan)
	if errors.Is(err, errEnough) {
		return nil
	}
	return err
}
