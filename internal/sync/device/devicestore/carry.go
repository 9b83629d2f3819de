package devicestore

import (
	"crypto/sha256"
	"encoding/hex"
	"time"

	"github.com/sluice-relay/sluice/codec/synccrypt"
)

// Carried is the Schema of a deferred event in the outbox. Its Data is the whole
// payload, which this device passes on without understanding it (D25).
const Carried = 0

// carriable selects the deferred events that a relay needs besides the rows.
const carriable = `FROM deferred d WHERE NOT EXISTS (
	SELECT 1 FROM rows r WHERE r.tbl = d.tbl AND r.id = d.id AND r.hlc >= d.hlc)`

const (
	insertCarried  = "INSERT OR IGNORE INTO outbox (hlc, tbl, id, deleted, data, schema) SELECT hlc, tbl, id, 0, plain, 0 " + carriable
	insertQueuedAs = "INSERT OR IGNORE INTO owed (relay, hlc, change, seed, ack, tries) "
)

// carryTables is the part of format version 2 for deferred events that are queued
// for a relay. Version 1 kept them in owed_later until they were applied. The table
// stays for a released process that still has the file open.
const carryTables = insertCarried + ` AND hlc IN (SELECT hlc FROM owed_later);
` + insertQueuedAs + `SELECT relay, hlc, 0, 0, 0, 0 FROM owed_later JOIN outbox USING (hlc) WHERE schema = 0;
DELETE FROM owed_later;
UPDATE relays SET owed = (SELECT count(*) FROM owed o WHERE o.relay = relays.id AND ack = 0);
UPDATE state SET outbox = (SELECT count(*) FROM outbox), unsealed = (SELECT count(*) FROM outbox WHERE envelope IS NULL);
`

// carryDeferred queues the deferred events for a relay. Their author may be gone,
// and this device may never be able to apply them.
func (t *tx) carryDeferred(l *relayState) error {
	n, err := t.Change(insertCarried)
	if err != nil {
		return err
	}
	t.outbox += n
	t.unsealed += n
	n, err = t.Change(insertQueuedAs+"SELECT ?, hlc, 0, 0, 0, 0 "+carriable, l.id)
	l.unsent += n
	return err
}

// earlyManifest is the condition for a deferred event that is a live manifest
// from the future.
const earlyManifest = "tbl = '" + BlobTable + "' AND kind = 1 AND CAST(plain AS TEXT) ->> 'op' = 'upsert'"

// AdoptManifests turns manifests from the future into rows, before a re-key.
// Their chunks must be fetched and sealed again while the old owner is open, so
// they cannot wait (D25). Each row gets the lowest HLC that replaces the stored
// one, and therefore loses to the manifest of any device that re-keyed earlier.
// Rekey drops the deferred originals. decode must not call the store.
func (s *Store) AdoptManifests(decode func(plain []byte) (Event, error)) error {
	ids, err := s.texts("SELECT max(hlc) FROM deferred WHERE " + earlyManifest + " GROUP BY id")
	if err != nil {
		return err
	}
	return s.write(func(t *tx) error {
		for _, id := range ids {
			if err := t.adoptManifest(id, decode); err != nil {
				return err
			}
		}
		return nil
	})
}

func (t *tx) adoptManifest(id string, decode func(plain []byte) (Event, error)) error {
	var plain []byte
	if err := t.Row("SELECT max(plain) "+carriable+" AND hlc = ?", []any{id}, &plain); err != nil || plain == nil {
		return err
	}
	e, err := decode(plain)
	if err != nil {
		return err
	}
	old, err := t.current(e.Key)
	if err != nil {
		return err
	}
	after, _ := synccrypt.ParseHLC(old.HLC) // zero without a row
	unique := sha256.Sum256([]byte(id))
	next, err := synccrypt.Tick(after, time.Time{}, hex.EncodeToString(unique[:12]))
	if err != nil {
		return err
	}
	e.ID = next.String()
	t.absorb(e.ID)
	_, err = t.apply(&e, 0)
	return err
}

// dropDeferred deletes the deferred events that meet an SQL condition.
func (t *tx) dropDeferred(where string, args ...any) error {
	if n, err := t.Change("DELETE FROM deferred WHERE "+where, args...); err != nil || n == 0 {
		return err
	}
	return t.Row("SELECT count(*), coalesce(sum(length(plain)), 0) FROM deferred", nil, &t.deferred, &t.deferredBytes)
}
