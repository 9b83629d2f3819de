package devicestore

import (
	"database/sql"
	"fmt"
	"slices"
	"time"

	"github.com/sluice-relay/sluice/internal/lib/sqldb"
	"github.com/sluice-relay/sluice/internal/lib/termsafe"
)

// reasons lists the valid values of Refusal.Reason.
var reasons = []string{
	"bad_chunk", "bad_cursor", "bad_envelope", "bad_page", "bad_payload", "bad_tag",
	"no_progress", "other_owner", "withheld",
}

// Refusal describes data from a relay that the device rejected (D11). Reason is
// from a fixed list; Event names the event or other object, if any.
type Refusal struct{ Reason, Event string }

// Count counts refusals by relay and reason. Relay is 0 if unknown.
type Count struct {
	Relay     int64
	Reason    string
	Count     int64
	LastEvent string
	LastAt    time.Time
}

// Refuse counts refusals of the relay. Errors: ErrInvalid for a reason that is
// not listed, ErrNoRelay.
func (s *Store) Refuse(id int64, r ...Refusal) error {
	return s.write(func(t *tx) error {
		if _, err := t.relayByID(id); err != nil {
			return err
		}
		return t.refuse(id, s.opt.Now(), r)
	})
}

// refuse counts refusals in one row per relay and reason. Event is untrusted,
// so it is truncated and made printable.
func (t *tx) refuse(relay int64, at time.Time, list []Refusal) error {
	for _, r := range list {
		if !slices.Contains(reasons, r.Reason) {
			return fmt.Errorf("%w: refusal %.80q", ErrInvalid, r.Reason)
		}
		if err := t.Exec(`INSERT INTO refusals (relay, reason, count, last_event, last_at) VALUES (?, ?, 1, ?, ?)
			ON CONFLICT (relay, reason) DO UPDATE SET count = count + 1, last_event = excluded.last_event,
			last_at = excluded.last_at`, relay, r.Reason, termsafe.Printable(r.Event, maxEventBytes), toMillis(at)); err != nil {
			return err
		}
	}
	return nil
}

// Refusals returns all counts, by relay and reason.
func (s *Store) Refusals() ([]Count, error) {
	const query = "SELECT relay, reason, count, last_event, last_at FROM refusals ORDER BY relay, reason"
	return sqldb.List(s.db.Read, query, nil, func(r *sql.Rows, v *Count) error {
		var at int64
		err := r.Scan(&v.Relay, &v.Reason, &v.Count, &v.LastEvent, &at)
		v.LastAt = fromMillis(at)
		return err
	})
}
