package devicestore

// ReplacedBy says which later event of its row makes an unsent one pointless.
type ReplacedBy bool

// Values of ReplacedBy.
const (
	ByDeletion ReplacedBy = false
	ByAnyEvent ReplacedBy = true
)

// isOutdated is the condition for the unacknowledged queue entries whose row has a
// later event. Seeds need none: they go when their row changes.
const isOutdated = `relay = ? AND ack = 0 AND EXISTS (SELECT 1 FROM outbox b
	CROSS JOIN rows r ON r.tbl = b.tbl AND r.id = b.id WHERE b.hlc = owed.hlc AND r.hlc > b.hlc AND (r.deleted OR ?))`

const selectOutdated = "SELECT hlc FROM owed INDEXED BY owed_ack WHERE " + isOutdated + " LIMIT 1"

// DropOutdated removes from a relay's queue the events that later ones have
// replaced (D44, D45), and reports whether there were any. Without any it costs one
// read.
func (s *Store) DropOutdated(relay int64, by ReplacedBy) (bool, error) {
	some, err := s.texts(selectOutdated, relay, bool(by))
	if err != nil || len(some) == 0 {
		return false, err
	}
	return true, s.write(func(t *tx) error { return t.dequeue(isOutdated, relay, bool(by)) })
}
