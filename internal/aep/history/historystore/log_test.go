package historystore

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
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

func testConfig(t *testing.T) Config {
	return Config{
		Path: filepath.Join(t.TempDir(), "data", FileName), NoSync: true,
		PollInterval: time.Millisecond, UpkeepInterval: 5 * time.Millisecond,
	}
}

func wantErr(t *testing.T, got, want error) {
	t.Helper()
	if !errors.Is(got, want) {
		t.Fatalf("got error %v, want %v", got, want)
	}
}

func open(t *testing.T, cfg Config) *Log {
	t.Helper()
	l, err := Open(cfg)
	wantErr(t, err, nil)
	t.Cleanup(func() { wantErr(t, l.Close(), nil) })
	return l
}

// event has a random text, which packing leaves recognizable.
func event(session string, size int) history.Record {
	text := make([]byte, size)
	_, _ = rand.Read(text)
	return history.Record{Session: session, Text: text}
}

// add appends one batch. Like a Journal, it retries while the file is locked.
func add(l *Log, records ...history.Record) error {
	for {
		_, err := l.Append(context.Background(), rand.Text(), []history.Group{history.Pack(records)})
		if !errors.Is(err, sqldb.ErrBusy) {
			return err
		}
	}
}

// follow returns the events of the batches from to last.
func follow(l *Log, from, last uint64) (events []history.Record, err error) {
	err = l.Follow(context.Background(), from, func(number uint64, parts [][]byte) error {
		for _, part := range parts {
			records, err := history.Unpack(part)
			if err != nil {
				return err
			}
			events = append(events, slices.DeleteFunc(records, func(r history.Record) bool { return r.Kind == history.KindDelete })...)
		}
		if number == last {
			return errEnough
		}
		return nil
	})
	if errors.Is(err, errEnough) {
		err = nil
	}
	return events, err
}

func state(t *testing.T, l *Log) history.State {
	t.Helper()
	s, err := l.State(t.Context())
	wantErr(t, err, nil)
	return s
}

func wantEvents(t *testing.T, l *Log, want ...history.Record) {
	t.Helper()
	got, err := follow(l, 0, state(t, l).Last)
	if err != nil || !slices.EqualFunc(got, want, func(a, b history.Record) bool { return bytes.Equal(a.Text, b.Text) }) {
		t.Fatalf("the log's %d events differ from the %d wanted; error: %v", len(got), len(want), err)
	}
}

// onDisk counts the events of which the file or its WAL holds a piece.
func onDisk(t *testing.T, l *Log, events ...history.Record) (n int) {
	t.Helper()
	wal, walErr := os.ReadFile(l.cfg.Path + "-wal")
	file, err := os.ReadFile(l.cfg.Path)
	wantErr(t, errors.Join(err, walErr), nil)
	file = append(file, wal...)
	for _, e := range events {
		if bytes.Contains(file, e.Text[4:16]) || bytes.Contains(file, e.Text[len(e.Text)-12:]) {
			n++
		}
	}
	return n
}

func script(t *testing.T, l *Log, text string) {
	t.Helper()
	wantErr(t, l.asWriter(t.Context(), func() error { return l.db.Writer.Script(text) }), nil)
}

func TestLogContract(t *testing.T) {
	historytest.Run(t, func(t *testing.T) func() history.Log {
		cfg := testConfig(t)
		return func() history.Log { return open(t, cfg) }
	})
}

// Covers R804 and R805.
func TestReopeningKeepsBootAndDurableEvents(t *testing.T) {
	l, kept, beat := open(t, testConfig(t)), event("a", 50), event("a", 50)
	beat.Kind = history.KindTransient
	wantErr(t, errors.Join(add(l, kept), add(l, beat), l.Close()), nil)
	wantErr(t, add(l, kept), errClosed)
	again := open(t, l.cfg)
	wantEvents(t, again, kept)
	if other := open(t, testConfig(t)); state(t, again).Boot != l.boot || other.boot == l.boot {
		t.Errorf("boot is %s, then %s, and %s in another file", l.boot, again.boot, other.boot)
	}
	if info, err := os.Stat(l.cfg.Path + "-wal"); err != nil || info.Mode() != 0o600 {
		t.Errorf("the WAL is not private: %v, %v", info, err)
	}
}

// Covers R806.
func TestCommitsAreSyncedByDefault(t *testing.T) {
	const normal, full = 1, 2
	for noSync, want := range map[bool]int64{false: full, true: normal} {
		l := open(t, Config{Path: testConfig(t).Path, NoSync: noSync})
		stopUpkeep(l)
		if got, err := l.db.Writer.Int("PRAGMA synchronous"); got != want {
			t.Errorf("NoSync %v: synchronous is %d (%v), want %d", noSync, got, err, want)
		}
	}
}

// Covers R804 and R808.
func TestRetentionCountsUnpackedBytes(t *testing.T) {
	cfg := testConfig(t)
	cfg.MaxBytes = 35_000
	l, zeros := open(t, cfg), history.Record{Text: make([]byte, 10_000)}
	for range 10 {
		wantErr(t, add(l, zeros), nil)
	}
	wantEvents(t, l, zeros, zeros, zeros)
	_, err := follow(l, 7, 10)
	wantErr(t, err, history.ErrLost)
	cfg.MaxBytes = 1
	wantEvents(t, open(t, cfg), zeros) // the newest row stays
}

// Covers R808.
func TestOldEventsLeaveAnIdleLog(t *testing.T) {
	var minutes atomic.Int64
	cfg := testConfig(t)
	cfg.MaxAge, cfg.Now = time.Hour, func() time.Time { return time.Unix(60*minutes.Load(), 0) }
	l, old, young := open(t, cfg), event("a", 9000), event("a", 50)
	wantErr(t, add(l, old), nil)
	minutes.Store(30)
	wantErr(t, add(l, young), nil)
	minutes.Store(61)
	poll.Until(t, "the trim", func() bool { return state(t, l).First == 2 })
	minutes.Store(62)
	poll.Until(t, "the bytes to go", func() bool { return onDisk(t, l, old) == 0 })
	wantEvents(t, l, young)
	wantErr(t, l.Close(), nil)
	minutes.Store(91)
	wantEvents(t, open(t, cfg))
}

// Covers R854.
func TestRowsFromTheFutureAgeWithLaterOnes(t *testing.T) {
	var hours atomic.Int64
	cfg := testConfig(t)
	cfg.MaxAge, cfg.Now = 10*time.Hour, func() time.Time { return time.Unix(3600*hours.Load(), 0) }
	l, e := open(t, cfg), event("a", 50)
	stopUpkeep(l)
	for _, hour := range []int64{9000, 9000, 9000, 100, 100, 9000, 105} {
		hours.Store(hour)
		wantErr(t, add(l, e), nil)
	}
	// At hour 0 the clock is wrong, and all rows are in the future.
	for _, step := range [][2]int64{{0, 1}, {110, 1}, {111, 6}, {116, 8}} {
		hours.Store(step[0])
		wantErr(t, l.retain(t.Context()), nil)
		if first := state(t, l).First; first != uint64(step[1]) {
			t.Errorf("at hour %d the first row is %d, want %d", step[0], first, step[1])
		}
	}
}

// Covers R809.
func TestOverlappingRelaysSeeOneOrder(t *testing.T) {
	const each = 100
	cfg := testConfig(t)
	logs := []*Log{open(t, cfg), open(t, cfg)}
	var seen [2][]history.Record
	var errs [4]error
	var running sync.WaitGroup
	for i, l := range logs {
		running.Go(func() { seen[i], errs[i] = follow(l, 0, 2*each) })
		running.Go(func() {
			for range each {
				errs[2+i] = errors.Join(errs[2+i], add(l, event("a", 50)))
			}
		})
	}
	running.Wait()
	wantErr(t, errors.Join(errs[:]...), nil)
	wantEvents(t, logs[0], seen[1]...)
	wantEvents(t, logs[1], seen[0]...)
}

// Covers R807.
func TestFullDiskStoresNothingAndRecovers(t *testing.T) {
	l, kept, large := open(t, testConfig(t)), event("a", 50), event("a", 200_000)
	script(t, l, "PRAGMA max_page_count = 20")
	wantErr(t, add(l, kept), nil)
	wantErr(t, add(l, large), sqldb.ErrDiskFull)
	wantErr(t, l.asWriter(t.Context(), l.checkFile), nil)
	wantErr(t, l.Failure(), sqldb.ErrDiskFull)
	script(t, l, "PRAGMA max_page_count = 10000")
	poll.Until(t, "recovery", func() bool { return l.Failure() == nil })
	wantErr(t, add(l, large), nil)
	wantEvents(t, l, kept, large)
}

func TestRemovedFileRefusesAppends(t *testing.T) {
	l := open(t, testConfig(t))
	wantErr(t, os.Remove(l.cfg.Path), nil)
	poll.Until(t, "the failure", func() bool { return l.Failure() != nil })
	wantErr(t, add(l, event("a", 50)), sqldb.ErrTakenAway)
}

func TestMissingRowEndsTheFollower(t *testing.T) {
	for number := 1; number <= 2; number++ {
		l, e := open(t, testConfig(t)), event("a", 50)
		wantErr(t, errors.Join(add(l, e), add(l, e)), nil)
		script(t, l, fmt.Sprint("DELETE FROM batches WHERE number = ", number))
		if _, err := follow(l, 0, 2); !errors.Is(err, history.ErrDamaged) || !strings.Contains(err.Error(), fmt.Sprint("row ", number)) {
			t.Errorf("row %d: %v", number, err)
		}
	}
}

// Covers R810.
func TestOpenRefusesNewerAndDamagedFiles(t *testing.T) {
	l := open(t, testConfig(t))
	script(t, l, "UPDATE history_meta SET value = 99")
	wantErr(t, l.Close(), nil)
	_, err := Open(l.cfg)
	wantErr(t, err, sqldb.ErrNewerSchema)
	wantErr(t, os.WriteFile(l.cfg.Path, bytes.Repeat([]byte("damage"), 1000), 0o600), nil)
	_, err = Open(l.cfg)
	wantErr(t, err, ErrUnreadable)
}

// Covers R810: rows of the first format stay readable.
func TestRowFormat(t *testing.T) {
	parts, ok := decodeParts([]byte("\x00\x00\x00\x02ab\x00\x00\x00\x01c\x8c\xff\x5e\x32"))
	if got := fmt.Sprintf("%s", parts); !ok || got != "[ab c]" {
		t.Errorf("got %s, %v", got, ok)
	}
}

func FuzzDecodeParts(f *testing.F) {
	f.Add(encodeParts([][]byte{[]byte("ab"), nil}))
	f.Fuzz(func(t *testing.T, row []byte) {
		if parts, ok := decodeParts(row); ok && !bytes.Equal(encodeParts(parts), row) {
			t.Errorf("%q decodes to %q", row, parts)
		}
	})
}
