package historystore

import (
	"crypto/sha256"
	"encoding/base32"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/lib/platform"
	"github.com/sluice-relay/sluice/internal/lib/sqldb"
)

// lossSuffix follows the log's name in that of the note of a loss.
const lossSuffix = "-lost"

// loss carries the news of lost commits across a restart (R3971, R3972).
//
// After the disk has lost commits, the next start would find an intact file that merely ends
// early. The relay that saw the loss cannot record it in the database, because it can no longer
// commit. So it leaves an empty file, the note, beside the database: a disk that takes no new
// data may still take a directory entry. The next start then does what a restore does: it
// appends a marker and changes the boot id.
//
// The new boot id is derived from the note's modification time. So all relays that share the
// file agree on it, and if the note is still there after its marker was stored, no second
// marker is added.
type loss struct {
	noted    bool // this process has left the note
	warned   bool // that it cannot
	unmarked bool // the start has found a note, which is still there
}

// noteLoss implements sqldb.Options.OnLoss: it writes the note, and then tells Config.OnLoss.
// The relay must keep running until the note is on disk, since a restart would hide the loss.
// If writing fails, the next round of upkeep calls noteLoss again.
func (l *Log) noteLoss(cause error) {
	if l.loss.noted {
		return
	}
	if err := writeNote(l.notePath()); err != nil {
		if !l.loss.warned {
			l.cfg.Logger.Error("cannot record a loss of events; the relay exits once it can", "loss", cause, "error", err)
		}
		l.loss.warned = true
		return
	}
	l.loss.noted = true
	l.cfg.OnLoss(fmt.Errorf("%w; the next start reports a gap to readers", cause))
}

// notePath is beside the WAL, where every relay that shares the file looks.
func (l *Log) notePath() string {
	if target, err := filepath.EvalSymlinks(l.cfg.Path); err == nil {
		return target + lossSuffix
	}
	return l.cfg.Path + lossSuffix
}

func writeNote(path string) error {
	sqldb.Create(path, 0o600)
	now := time.Now()
	if err := os.Chtimes(path, now, now); err != nil { // an earlier loss may have left the file
		return err
	}
	return errors.Join(platform.Sync(path), platform.Sync(filepath.Dir(path)))
}

// findLoss looks for a note while the log opens. The new boot id holds at once, even if the
// disk does not take the marker yet.
func (l *Log) findLoss() error {
	note, err := os.Stat(l.notePath())
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	sum := sha256.Sum256(fmt.Append(nil, note.ModTime().UnixNano()))
	l.boot = base32.StdEncoding.EncodeToString(sum[:])[:26] // like rand.Text
	l.loss.unmarked = true
	l.cfg.Logger.Warn("the disk has lost the history's latest writes; readers get a gap, and recent deletions may have to be repeated",
		"path", l.cfg.Path, "noticed", note.ModTime().UTC())
	return nil
}

// markLoss precedes every write. It stores the marker that a note asks for (HISTORYSTORE-8).
func (l *Log) markLoss() error {
	if !l.loss.unmarked {
		return nil
	}
	// The marker must be on the disk before the note goes.
	if err := l.db.Synced(func() error { return l.writeLocked(0, nil, l.appendLoss) }); err != nil {
		err = fmt.Errorf("record the loss of events: %w", err)
		l.failure.Store(&err)
		return err
	}
	l.loss.unmarked = false
	_ = platform.Remove(l.notePath()) // the next start tries again
	return nil
}

func (l *Log) appendLoss(c *sqldb.Conn, t *totals) error {
	changed, err := c.Change("UPDATE totals SET boot = ?1 WHERE boot <> ?1", l.boot)
	if err != nil || changed == 0 { // another relay or an earlier start has stored the marker
		return err
	}
	id, parts := history.Loss()
	unlimited := Log{cfg: Config{Now: l.cfg.Now}}
	return unlimited.insert(c, t, []newRow{rowOf(history.NewBatch{ID: id, Parts: parts})})
}
