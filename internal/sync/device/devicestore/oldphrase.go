package devicestore

import "strconv"

// PhraseState says whether a phrase still works at a relay (D57).
type PhraseState string

// The states of a phrase.
const (
	PhraseWorks  PhraseState = "works"
	PhraseClosed PhraseState = "closed"
	// PhraseUnknown means that the relay has no such owner to close. The phrase
	// can still register one.
	PhraseUnknown PhraseState = "unknown"
)

// OldPhrases is what a relay does with the phrases from before a re-key.
type OldPhrases struct {
	// Last is the state of the last one, "" if no re-key concerns the relay.
	Last PhraseState
	// Abandoned reports whether an earlier one was left open for good.
	Abandoned bool
}

// Keys of device_meta.
func oldPhraseKey(relay int64) string { return "old_phrase/" + strconv.FormatInt(relay, 10) }
func abandonedKey(relay int64) string { return "abandoned_phrase/" + strconv.FormatInt(relay, 10) }

const setMeta = "INSERT OR REPLACE INTO device_meta (key, value) VALUES (?, ?)"

// OldPhrases returns the state of the earlier phrases at a relay.
func (s *Store) OldPhrases(id int64) (p OldPhrases, err error) {
	// A re-key that an older program began has only its row in old_owners.
	last, err := s.texts(`SELECT coalesce((SELECT value FROM device_meta WHERE key = ?),
		(SELECT ? FROM old_owners WHERE relay = ?), '')`, oldPhraseKey(id), string(PhraseWorks), id)
	if err != nil {
		return p, err
	}
	abandoned, err := s.texts("SELECT key FROM device_meta WHERE key = ?", abandonedKey(id))
	return OldPhrases{PhraseState(last[0]), len(abandoned) > 0}, err
}

// SetOldPhrase records a relay's answer to closing an old owner. The owner stays
// among OldOwners until OldClosed; for any other owner it does nothing.
func (s *Store) SetOldPhrase(id int64, owner string, state PhraseState) error {
	return s.write(func(t *tx) error {
		return t.Exec("INSERT OR REPLACE INTO device_meta (key, value) SELECT ?, ? FROM old_owners WHERE relay = ? AND owner = ?",
			oldPhraseKey(id), string(state), id, owner)
	})
}

// AbandonOld gives up closing an old owner at a relay, and remembers that unless
// the relay has closed it.
func (s *Store) AbandonOld(id int64, owner string) error {
	return s.write(func(t *tx) error {
		settled, err := t.Int("SELECT count(*) FROM device_meta WHERE key = ? AND value != ?", oldPhraseKey(id), string(PhraseWorks))
		if err != nil {
			return err
		}
		n, err := t.Change("DELETE FROM old_owners WHERE relay = ? AND owner = ?", id, owner)
		if err != nil || n == 0 || settled > 0 {
			return err
		}
		return t.Exec(setMeta, abandonedKey(id), 1)
	})
}

// retirePhrase records that the current phrase becomes the old one at a relay.
func (t *tx) retirePhrase(id int64) error {
	closed, err := t.Int("SELECT closed FROM relays WHERE id = ?", id)
	if err != nil {
		return err
	}
	state := PhraseWorks
	if closed != 0 {
		state = PhraseClosed
	}
	return t.Exec(setMeta, oldPhraseKey(id), string(state))
}

// dropPhrases forgets the phrases of a relay that is removed.
func (t *tx) dropPhrases(id int64) error {
	return t.Exec("DELETE FROM device_meta WHERE key IN (?, ?)", oldPhraseKey(id), abandonedKey(id))
}
