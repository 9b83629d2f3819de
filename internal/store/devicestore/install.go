package devicestore

import (
	"crypto/rand"
	"fmt"
)

// installTables is the part of format version 2 for the installation's identity.
// In version 1, state.device is both the name and the id.
const installTables = `
CREATE TABLE installation (
	one INTEGER PRIMARY KEY CHECK (one = 1),
	name TEXT NOT NULL,
	file TEXT NOT NULL DEFAULT '',
	copied INTEGER NOT NULL DEFAULT 0
);
INSERT INTO installation (one, name) SELECT 1, device FROM state;
`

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
	t.device = fmt.Sprintf("%.51s-%x", name, random)
	return t.Exec("UPDATE state SET device = ?", t.device)
}
