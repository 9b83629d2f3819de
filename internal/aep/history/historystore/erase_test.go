package historystore

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/lib/sqldb"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
)

func marker(session string) history.Record {
	return history.Record{Kind: history.KindDelete, Session: session}
}

// stopUpkeep leaves the background work to the test.
func stopUpkeep(l *Log) {
	l.stop()
	<-l.stopped
}

func awaitErasure(t *testing.T, l *Log) {
	t.Helper()
	poll.Until(t, "the erasure", func() (done bool) {
		wantErr(t, l.db.Read(func(c *sqldb.Conn) error { return c.Row("SELECT count(*) = 0 FROM deletions", nil, &done) }), nil)
		return done
	})
}

func wantErased(t *testing.T, l *Log, events ...history.Record) {
	t.Helper()
	if n := onDisk(t, l, events...); n > 0 {
		t.Errorf("%d of %d deleted events are still on the disk", n, len(events))
	}
}

// Covers R808 and R809.
func TestDeletionErasesOnlyTheSessionsEarlierEvents(t *testing.T) {
	l := open(t, testConfig(t))
	overlapping := open(t, l.cfg)
	gone := []history.Record{event("a", 20_000), event("a", 50), event("a", 50)}
	kept := []history.Record{event("b", 50), event("a", 50), event("a", 50), event("a", 50)}
	kept[1].Fleet = "other"
	wantErr(t, add(l, kept[0], gone[0], kept[1]), nil)
	_, err := l.Append(t.Context(), "two parts", []history.Group{
		history.Pack([]history.Record{gone[1], marker("a")}),
		history.Pack([]history.Record{gone[2], marker("a"), kept[2], marker("c")}),
	})
	wantErr(t, errors.Join(err, add(overlapping, kept[3])), nil)
	awaitErasure(t, l)
	wantEvents(t, overlapping, kept...)
	wantErased(t, l, gone...)
}

// Covers R808. SQLite leaves such a copy only rarely, so the test plants one.
func TestDeletionLeavesNoCopyInUnallocatedSpace(t *testing.T) {
	l, secret, kept := open(t, testConfig(t)), event("a", 50), event("b", 50)
	wantErr(t, add(l, secret, kept), nil)
	wantErr(t, l.write(t.Context(), func(c *sqldb.Conn, _ *totals) error {
		const root = " WHERE pgno = (SELECT rootpage FROM sqlite_schema WHERE name = 'batches')"
		var page []byte
		err := c.Row("SELECT data FROM sqlite_dbpage"+root, nil, &page)
		copy(page[1000:], secret.Text)
		return errors.Join(err, c.Exec("UPDATE sqlite_dbpage SET data = ?"+root, page))
	}), nil)
	wantErr(t, add(l, marker("a")), nil)
	awaitErasure(t, l)
	wantErased(t, l, secret)
	wantEvents(t, l, kept)
	wantErr(t, l.db.Read(func(c *sqldb.Conn) error { return schema.QuickCheck(c, "batches") }), nil)
}

// Covers R808.
func TestDamagedRowIsNoticedAndErased(t *testing.T) {
	l, secret, kept := open(t, testConfig(t)), event("a", 50), event("b", 50)
	wantErr(t, errors.Join(add(l, secret), add(l, kept)), nil)
	script(t, l, fmt.Sprintf("UPDATE batches SET parts = unhex(replace(hex(parts), '%X', hex('damage')))", secret.Text[20:26]))
	_, err := follow(l, 0, 2)
	wantErr(t, err, history.ErrDamaged)
	wantErr(t, add(l, marker("a")), nil)
	awaitErasure(t, l)
	wantErased(t, l, secret)
	_, err = follow(l, 0, 2)
	wantErr(t, err, history.ErrDamaged) // so that replays still report the gap (R817)
	if rest, err := follow(l, 2, 3); err != nil || len(rest) != 1 {
		t.Errorf("%d events after the damaged row, %v; want 1", len(rest), err)
	}
}

// Covers R808.
func TestDeletionAdmitsAppendsAndSurvivesACrash(t *testing.T) {
	l := open(t, testConfig(t))
	stopUpkeep(l)
	first, second, later := event("a", sliceBytes), event("a", 50), event("a", 50)
	wantErr(t, errors.Join(add(l, first), add(l, second), add(l, marker("a"))), nil)
	e := eraser{log: l}
	wantErr(t, errors.Join(l.read(e.plan), e.rewriteSlice(t.Context()), add(l, later)), nil)
	wantEvents(t, l, second, later)

	crashed := testConfig(t)
	wantErr(t, os.CopyFS(filepath.Dir(crashed.Path), os.DirFS(filepath.Dir(l.cfg.Path))), nil)
	l = open(t, crashed)
	awaitErasure(t, l)
	wantEvents(t, l, later)
	wantErased(t, l, first, second)
}

// Covers R808.
func TestDeletionOutlastsAnotherReader(t *testing.T) {
	l, secret := open(t, testConfig(t)), event("a", 50)
	backup := open(t, l.cfg)
	stopUpkeep(l)
	stopUpkeep(backup)
	wantErr(t, add(l, secret, marker("a")), nil)
	e := eraser{log: l}
	wantErr(t, backup.read(func(*sqldb.Conn, *totals) error { return e.run(t.Context()) }), sqldb.ErrBusy)
	if onDisk(t, l, secret) != 1 {
		t.Fatal("the reader's snapshot is not on the disk")
	}
	wantErr(t, e.run(t.Context()), nil)
	wantErased(t, l, secret)
}

// Covers R808.
func TestDeletionsDuringTheRestShareOnePass(t *testing.T) {
	l, first, second, third := open(t, testConfig(t)), event("a", 50), event("b", 50), event("c", 50)
	stopUpkeep(l)
	e := eraser{log: l}
	wantErr(t, errors.Join(add(l, first, second, third, marker("a")), e.run(t.Context())), nil)
	wantErased(t, l, first)
	if e.restsUntil.IsZero() || !e.hasWork() {
		t.Fatal("no rest follows a pass, or nothing would end it")
	}

	e.restsUntil = time.Now().Add(time.Hour)
	wantErr(t, errors.Join(add(l, marker("b")), e.run(t.Context()), add(l, marker("c")), e.run(t.Context())), nil)
	wantEvents(t, l, second, third)
	e.restsUntil = time.Now()
	wantErr(t, e.run(t.Context()), nil)
	wantErased(t, l, second, third)
}

// Covers R808.
func TestNoRestDelaysABacklogOfDeletions(t *testing.T) {
	l, secret := open(t, testConfig(t)), event("last", 50)
	stopUpkeep(l)
	batches := make([]history.NewBatch, maxDeletions)
	for i := range batches {
		batches[i] = history.NewBatch{ID: fmt.Sprint(i), Parts: []history.Group{history.Pack([]history.Record{marker("a")})}}
	}
	_, err := l.AppendEach(t.Context(), batches)
	e := eraser{log: l}
	wantErr(t, errors.Join(err, add(l, secret, marker("last")), e.run(t.Context())), nil)
	if !e.restsUntil.IsZero() {
		t.Error("the eraser rests although a deletion is left")
	}
	wantErr(t, e.run(t.Context()), nil)
	wantErased(t, l, secret)
}
