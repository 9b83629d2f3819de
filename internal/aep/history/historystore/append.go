package historystore

import (
	"context"
	"database/sql"
	"errors"
	"time"

	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/lib/sqldb"
)

var _ history.FleetLog = (*Log)(nil)

// newRow is a batch that has no number yet.
type newRow struct {
	id, holder string
	parts      []byte
	groups     [][]byte // what parts encodes
	bytes      int64

	// Set if the row is the marker of an erasure.
	erasedFleet  string
	erasedMillis int64
}

func rowOf(b history.NewBatch) newRow {
	row := newRow{id: b.ID, holder: fleetPrefix + b.Fleet}
	var parts [][]byte
	for _, g := range b.Parts {
		if g.Transient {
			continue
		}
		parts = append(parts, g.Data)
		row.bytes += int64(g.UnpackedBytes)
		if g.Deletes {
			row.holder = markersHolder
			row.erasedFleet, row.erasedMillis = g.ErasedFleet()
		}
	}
	if (history.Batch{Parts: parts}).IsLoss() {
		row.holder = restoreHolder
	}
	row.parts, row.groups = encodeParts(parts), parts
	return row
}

func (r newRow) size() size       { return size{r.bytes, int64(len(r.parts))} }
func (r newRow) storedID() string { return r.id + " " + r.holder }

// attempt records the id of the latest append, and the number that its last batch has if the
// transaction committed. A repeated append is checked against it. Only the latest append is
// ever repeated, so the table needs no index of ids, which would cost each commit two pages.
type attempt struct {
	id     string
	number uint64
}

// Append implements history.Log, for the fleet without a name.
func (l *Log) Append(ctx context.Context, id string, groups []history.Group) (uint64, error) {
	return l.AppendEach(ctx, []history.NewBatch{{ID: id, Parts: groups}})
}

// AppendEach implements history.FleetLog.
func (l *Log) AppendEach(ctx context.Context, batches []history.NewBatch) (last uint64, err error) {
	began := time.Now()
	rows := make([]newRow, len(batches))
	packed, deletes := 0, false
	for i, b := range batches {
		rows[i] = rowOf(b)
		packed += len(rows[i].parts)
		deletes = deletes || rows[i].holder == markersHolder
	}
	work := time.Since(began)
	id := rows[len(rows)-1].storedID()
	err = l.asWriter(ctx, func() error {
		latest := &appended{superseded: make(chan struct{})}
		swaps := l.records.toCarry()
		err := l.writeLocked(packed, rows, func(c *sqldb.Conn, t *totals) error {
			if err := l.records.apply(c, t, swaps); err != nil {
				return err
			}
			if id == l.attempt.id {
				err := c.Row("SELECT number FROM batches WHERE number = ? AND id = ?", []any{l.attempt.number, id}, &last)
				if !errors.Is(err, sql.ErrNoRows) {
					return err
				}
			}
			last = t.last + uint64(len(rows))
			l.attempt = attempt{id, last}
			latest.batches = make([]batch, len(rows))
			for i, row := range rows {
				latest.batches[i] = batch{t.last + 1 + uint64(i), row.groups}
			}
			inserting := time.Now()
			err := l.insert(c, t, rows)
			l.appendWork.Store(int64(work + time.Since(inserting)))
			return err
		})
		l.room.Store(l.db.Room())
		if errors.Is(err, history.ErrRejected) || errors.Is(err, history.ErrUnsaved) {
			return err
		}
		l.records.finish(swaps, err)
		l.failure.Store(&err)
		if err != nil {
			l.probeBytes = int64(packed)
			return err
		}
		close(l.latest.Swap(latest).superseded)
		return nil
	})
	if errors.Is(err, history.ErrUnsaved) {
		l.readMark() // for the next try: another relay may have saved
	}
	if err != nil {
		return 0, err
	}
	if deletes {
		l.wakeUpkeep()
	}
	return last, nil
}

// AppendWork implements history.FleetLog. It leaves out the writes to the WAL, which SQLite
// makes together with the sync, and which take a twentieth of an event's time.
func (l *Log) AppendWork() time.Duration { return time.Duration(l.appendWork.Load()) }

// CommitBytes implements history.MultiLog. Near the end of the volume, a commit leaves most
// of the room to the trims and saves that share the WAL.
func (l *Log) CommitBytes() int64 { return l.room.Load() / 8 }

// insert trims first, so that the rows reuse the freed pages and they are
// written once, not zeroed now and filled later.
func (l *Log) insert(c *sqldb.Conn, t *totals, rows []newRow) error {
	t.spared, t.incoming = t.last+1, rows
	var bytes int64
	for _, row := range rows {
		bytes += row.bytes
		t.holder(row.holder).size.add(row.size())
	}
	t.bytes += bytes
	if l.tooLarge(t.bytes) {
		if err := l.trim(c, t, l.appendStep(t, bytes)); err != nil {
			return err
		}
	}
	if t.held && l.isFarTooLarge(t.bytes) {
		return l.guard.holdAppend()
	}
	t.incoming = nil
	for _, row := range rows {
		if err := l.insertRow(c, t, row); err != nil {
			return err
		}
	}
	return nil
}

func (l *Log) insertRow(c *sqldb.Conn, t *totals, row newRow) error {
	t.last++
	if h := t.holder(row.holder); h.run == 0 || t.last >= h.run+runRows {
		h.run = t.last
		if err := c.Exec("INSERT INTO runs VALUES (?, ?)", h.name, h.run); err != nil {
			return err
		}
	}
	err := c.Exec("INSERT INTO batches VALUES (?, ?, ?, ?, ?)", t.last, row.storedID(), row.bytes, l.cfg.Now().UnixMilli(), row.parts)
	if err == nil && row.holder == markersHolder {
		err = c.Exec("INSERT INTO deletions VALUES (?)", t.last)
	}
	if err == nil && row.erasedFleet != "" {
		err = noteErasure(c, t, row)
	}
	return err
}
