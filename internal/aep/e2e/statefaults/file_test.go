package statefaults

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/sluice-relay/sluice/internal/lib/sqldb"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
	"github.com/sluice-relay/sluice/internal/testrig/process"
	"github.com/sluice-relay/sluice/internal/testrig/testrelay"
)

// damage is a way to spoil the checkpoint in history.db. Kind 1 is its mark, and 4 a summary.
type damage struct{ name, sql string }

var damages = []damage{
	{"a changed mark", "UPDATE checkpoint SET data = zeroblob(length(data)) WHERE kind = 1"},
	{"no mark", "DELETE FROM checkpoint WHERE kind = 1"},
	{"changed summaries", "UPDATE checkpoint SET data = substr(data, 1, length(data) - 1) WHERE kind = 4 AND fleet = 'blue'"},
	{"no table", "DROP TABLE checkpoint"},
}

func (w *world) file() string { return filepath.Join(w.dir, "history.db") }

func (w *world) withFile(use func(*sqldb.Conn) error) {
	w.t.Helper()
	c, err := sqldb.Open(sqldb.Source(w.file(), poll.Patience, "secure_delete(1)"))
	must(w.t, err)
	must(w.t, errors.Join(use(c), c.Close()))
}

func script(text string) func(*sqldb.Conn) error {
	return func(c *sqldb.Conn) error { return c.Script(text) }
}

func (w *world) count(query string) (n int64) {
	w.t.Helper()
	w.withFile(func(c *sqldb.Conn) (err error) {
		n, err = c.Int(query)
		return err
	})
	return n
}

// damage needs a file that no relay uses.
func (w *world) damage(d damage) {
	w.note("damage: %s", d.name)
	w.withFile(script(d.sql))
	w.lacksErased = w.lacksErased || d.name == "no table" && len(w.deleted) > 0
	w.loseCheckpoint()
}

// stores reports whether history.db or a file beside it has an agent's text.
func (w *world) stores(a *agent) bool {
	// Compression may join the ends of the secret with what surrounds them.
	middle := []byte(a.secret[4:20])
	return slices.ContainsFunc(testrelay.DatabaseFiles(w.t, w.file()), func(path string) bool {
		content, err := os.ReadFile(path)
		if !errors.Is(err, fs.ErrNotExist) {
			must(w.t, err)
		}
		return bytes.Contains(content, middle)
	})
}

// erasures returns how many erasures the running nodes have logged.
func (w *world) erasures() (n int) {
	for _, node := range w.nodes {
		n += strings.Count(node.log.String(), "erased deleted sessions")
	}
	return n
}

// checkErased checks STATEFAULTS-3. It first waits until no deletion is pending: a killed
// relay may not have logged its erasure, and two relays may both log one.
func (w *world) checkErased() {
	w.t.Helper()
	poll.Until(w.t, "the erasure", func() bool { return w.count("SELECT count(*) FROM deletions") == 0 })
	for _, a := range w.deleted {
		if w.stores(a) {
			w.t.Fatalf("the file still has %s, the text of the deleted %s", a.secret, a)
		}
	}
}

// backup is a copy of the file, and the sessions that it has.
type backup struct {
	path   string
	agents map[*agent]agent // as they were then
}

func (w *world) backUp() *backup {
	w.note("backup")
	b := &backup{filepath.Join(w.t.TempDir(), "backup.db"), map[*agent]agent{}}
	w.runHistory("backup", b.path)
	for _, a := range w.agents {
		b.agents[a] = *a
	}
	return b
}

// restore needs a file that no relay uses. The agents keep what they have published since
// the backup. Sessions that were deleted since then return, in place of their successors.
func (w *world) restore(b *backup) {
	w.note("restore")
	w.runHistory("restore", b.path)
	w.hasLost = true
	for _, a := range slices.Clone(w.deleted) {
		if _, returns := b.agents[a]; returns {
			w.deleted = slices.DeleteFunc(w.deleted, func(other *agent) bool { return other == a })
			w.agents = slices.DeleteFunc(w.agents, func(other *agent) bool { return other.String() == a.String() })
			w.agents = append(w.agents, a)
		}
	}
	for _, a := range w.agents {
		then, isKept := b.agents[a]
		a.exposed, a.reordered = true, true
		a.mayBeMissing = !isKept || then.mayBeMissing
		a.writtenAt = then.writtenAt
	}
}

func (w *world) runHistory(command, path string) {
	out, err := process.Command(current, []string{"history", command, "--data", w.dir, path}).CombinedOutput()
	if err != nil {
		must(w.t, fmt.Errorf("history %s: %w: %s", command, err, out))
	}
}
