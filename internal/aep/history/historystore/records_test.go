package historystore

import (
	"crypto/rand"
	"database/sql"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/history/historytest"
	"github.com/sluice-relay/sluice/internal/lib/sqldb"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
)

func putRecord(t *testing.T, l *Log, s history.Stored) history.Stored {
	t.Helper()
	var err error
	s.Revision, err = l.Records().Swap(t.Context(), s)
	wantErr(t, err, nil)
	return s
}

func hasRecord(t *testing.T, l *Log, s history.Stored) bool {
	t.Helper()
	got, err := l.Records().Get(t.Context(), s.Fleet, s.ID)
	wantErr(t, err, nil)
	return got.Revision != 0
}

// secretRecords stores records whose data onDisk recognizes.
func secretRecords(t *testing.T, l *Log, fleet string, n int) (stored []history.Stored, secrets []history.Record) {
	for i := range n {
		secrets = append(secrets, event("", 50+i%7*900))
		stored = append(stored, putRecord(t, l, historytest.NewRecord(fleet, fmt.Sprintf("a.%x", i), string(secrets[i].Text))))
	}
	return stored, secrets
}

// Covers R5000.
func TestRecordsContract(t *testing.T) {
	historytest.RunRecords(t, func(t *testing.T) func() history.Records {
		cfg := testConfig(t)
		return func() history.Records { return open(t, cfg).Records() }
	})
}

// Covers R5001.
func TestRecordsAreApartFromTheLogsLimits(t *testing.T) {
	cfg := testConfig(t)
	cfg.MaxBytes = 4000
	l, kept := open(t, cfg), event("a", 100)
	wantErr(t, add(l, kept), nil)
	record := putRecord(t, l, historytest.NewRecord("", "a.1", strings.Repeat("x", 20_000)))
	wantErr(t, l.retain(t.Context()), nil)
	wantEvents(t, l, kept)
	for range 20 {
		wantErr(t, add(l, event("a", 1000)), nil)
	}
	if first := state(t, l).First; first < 10 || !hasRecord(t, l, record) {
		t.Fatalf("the log begins at %d, and the record is gone or nothing was trimmed", first)
	}
}

// Covers R5003.
func TestErasureHidesRecordsAtOnceAndThenRemovesThem(t *testing.T) {
	l := open(t, testConfig(t))
	stopUpkeep(l)
	gone, secrets := secretRecords(t, l, "f", itemsPerClearing+5)
	other := putRecord(t, l, historytest.NewRecord("g", "a.1", "other"))
	eraseFleet(t, l, "f")
	_, err := l.Records().Swap(t.Context(), gone[0])
	wantErr(t, err, history.ErrBehind)
	charges, err := l.Records().Charges(t.Context())
	if err != nil || len(charges) != 1 || hasRecord(t, l, gone[0]) {
		t.Fatalf("an erased fleet's records show: %v, %v", charges, err)
	}
	reborn := putRecord(t, l, historytest.NewRecord("f", gone[0].ID, "reborn"))
	wantErr(t, (&eraser{log: l}).run(t.Context()), nil)
	wantErased(t, l, secrets...)
	if !hasRecord(t, l, other) || !hasRecord(t, l, reborn) {
		t.Fatal("the erasure has taken another fleet's record")
	}
}

// Covers R5003.
func TestBlankedRecordLeavesTheDiskAfterARestartToo(t *testing.T) {
	l := open(t, testConfig(t))
	stopUpkeep(l)
	stored, secrets := secretRecords(t, l, "f", 30)
	for _, s := range stored[1:] {
		s.Data, s.Scrub = []byte("blank"), true
		putRecord(t, l, s)
	}
	if onDisk(t, l, secrets[1:]...) == 0 {
		t.Fatal("the test shows nothing")
	}
	next := open(t, l.cfg)
	poll.Until(t, "the scrub", func() bool { n, _ := next.records.number(scrubbedToKey); return n != 0 })
	if n := onDisk(t, l, secrets...); n != 1 {
		t.Fatalf("%d texts are on the disk, want the one that is not blanked", n)
	}
}

func TestCommitOfEventsCarriesSwapsUnlessTheyFail(t *testing.T) {
	l := open(t, testConfig(t))
	putRecord(t, l, historytest.NewRecord("f", "a.0", "first"))
	poll.Until(t, "the committer has ended", func() bool {
		l.records.mu.Lock()
		defer l.records.mu.Unlock()
		return !l.records.committing
	})
	enqueue := func(id string) *swap {
		s := &swap{next: historytest.NewRecord("f", id, "data"), done: make(chan struct{})}
		l.records.queue = append(l.records.queue, s)
		return s
	}
	carried := enqueue("a.1")
	wantErr(t, add(l, event("a", 50)), nil)
	if !hasRecord(t, l, carried.next) || carried.revision == 0 {
		t.Fatalf("the append has left the swap: %v", carried.err)
	}
	script(t, l, "CREATE TRIGGER broken BEFORE INSERT ON questions BEGIN SELECT RAISE(ABORT, 'broken'); END")
	failed := enqueue("a.2")
	if add(l, event("a", 50)) == nil || failed.err == nil {
		t.Fatal("the table is not broken")
	}
	enqueue("a.3")
	wantErr(t, add(l, event("a", 50)), nil)
}

// A start and a list must not read the other records, however many there are.
func TestQueriesOfRecordsNeitherScanNorSort(t *testing.T) {
	l := open(t, testConfig(t))
	putRecord(t, l, historytest.NewRecord("f", "a.1", "data"))
	for _, query := range []string{selectRecord, selectSession, selectLive, selectAll, selectFleet} {
		wantErr(t, l.db.Read(func(c *sqldb.Conn) error {
			return c.Rows("EXPLAIN QUERY PLAN "+query, make([]any, strings.Count(query, "?")), func(rows *sql.Rows) error {
				var step string
				err := rows.Scan(new(int), new(int), new(int), &step)
				if !strings.HasPrefix(step, "SEARCH") {
					t.Errorf("%s: %s", query, step)
				}
				return err
			})
		}), nil)
	}
}

// BenchmarkApprovals reads and swaps each record three times, for 64 callers.
func BenchmarkApprovals(b *testing.B) {
	l, err := Open(Config{Path: b.TempDir() + "/" + FileName})
	if err != nil {
		b.Fatal(err)
	}
	defer l.Close()
	var started atomic.Int64
	var all sync.WaitGroup
	for range 64 {
		all.Go(func() {
			for started.Add(1) <= int64(b.N) {
				next := historytest.NewRecord("f", rand.Text()+"."+rand.Text(), strings.Repeat("x", 1000))
				for step := range 3 {
					old, err := l.Records().Get(b.Context(), next.Fleet, next.ID)
					if err == nil {
						next.Revision, next.Live, next.Until = old.Revision, step < 2, time.Now().Add(time.Hour)
						_, err = l.Records().Swap(b.Context(), next)
					}
					if err != nil {
						b.Error(err)
					}
				}
			}
		})
	}
	all.Wait()
}
