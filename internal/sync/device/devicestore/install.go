package devicestore

import (
	"crypto/rand"
	"database/sql"
	"fmt"
	"regexp"

	"github.com/sluice-relay/sluice/internal/lib/sqldb"
)

// installTables is the part of format version 2 for the installation's identity.
// In version 1, state.device is both the name and the id. file is the
// fileNumber of the database, NULL until Identify has run.
const installTables = `
CREATE TABLE installation (
	one INTEGER PRIMARY KEY CHECK (one = 1),
	name TEXT NOT NULL,
	file INTEGER
);
INSERT INTO installation (one, name) SELECT 1, device FROM state;
`

// idForm matches the ids that renewID draws. The double hyphen tells them from
// random names, which also end in 12 hexadecimal digits.
var idForm = regexp.MustCompile(`^(.+)--[0-9a-f]{12}$`)

// NameOf returns the device name in an installation id, at most its first 50
// characters. An id of another form is a name itself.
func NameOf(id string) string { return idForm.ReplaceAllString(id, "$1") }

// Installation returns the id that this device puts in event ids now (D15).
func (s *Store) Installation() (string, error) {
	st, err := s.state()
	return st.device, err
}

// Identify draws an installation id if the database has none yet or is a copy
// of the file that the id was drawn for (D16). It reports a copy to one caller
// only, and takes the write lock only if the id has to change.
func (s *Store) Identify() (copied bool, err error) {
	number, err := fileNumber(s.path)
	if err != nil {
		return false, fmt.Errorf("device store: %w", err)
	}
	file := sql.NullInt64{Int64: number, Valid: true}
	var stored sql.NullInt64
	load := func(c *sqldb.Conn) error { return c.Row("SELECT file FROM installation", nil, &stored) }
	if err := s.db.Read(load); err != nil || stored == file {
		return false, err
	}
	err = s.write(func(t *tx) error {
		if err := load(t.Conn); err != nil || stored == file {
			return err
		}
		if err := t.renewID(); err != nil {
			return err
		}
		return t.Exec("UPDATE installation SET file = ?", number)
	})
	return err == nil && stored.Valid && stored != file, err
}

// renewID gives the installation a new id: its name, cut so that the id fits in
// 64 characters, and 48 random bits (D15). Every process uses the id from its
// next write on.
func (t *tx) renewID() error {
	var name string
	if err := t.Row("SELECT name FROM installation", nil, &name); err != nil {
		return err
	}
	var random [6]byte
	_, _ = rand.Read(random[:]) // never fails
	t.device = fmt.Sprintf("%.50s--%x", name, random)
	return t.Exec("UPDATE state SET device = ?", t.device)
}
