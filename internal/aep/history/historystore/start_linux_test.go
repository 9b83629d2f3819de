package historystore

import (
	"errors"
	"fmt"
	"os"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/lib/platform"
	"github.com/sluice-relay/sluice/internal/lib/sqldb"
)

// Covers R4490.
func TestLoadingColdTotalsReadsAhead(t *testing.T) {
	cfg := testConfig(t)
	l, err := Open(cfg)
	wantErr(t, err, nil)
	items := make([]history.Item, 2000)
	for i := range items {
		items[i] = history.Item{ItemKey: history.ItemKey{Kind: history.ItemTotals, Fleet: "f", Name: fmt.Sprint(i)}, Data: make([]byte, 1000)}
	}
	wantErr(t, l.Clear(t.Context(), 1), nil)
	wantErr(t, l.Save(t.Context(), history.Part{CheckpointID: 1, Items: items}), nil)
	wantErr(t, l.Close(), nil)
	wantReadAhead(t, cfg.Path, 16, true, func() error { return open(t, cfg).AllUsage(func(history.Item) {}) })
}

// wantReadAhead makes a file that many times as large and cold, and checks whether task reads it ahead.
func wantReadAhead(t *testing.T, path string, times int64, want bool, task func() error) {
	t.Helper()
	size := times * sqldb.Size(path)
	// SQLite never reads beyond its last page, so only a read-ahead fetches this padding.
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_APPEND, 0)
	wantErr(t, err, nil)
	_, err = f.Write(make([]byte, size-sqldb.Size(path)))
	wantErr(t, errors.Join(err, f.Sync(), unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED), f.Close()), nil)

	before := platform.FetchedBytes()
	wantErr(t, task(), nil)
	fetched := platform.FetchedBytes() - before
	if fetched < size/times {
		t.Skip("this file system does not read from a disk, or the kernel does not count it")
	}
	if (fetched >= size/4*3) != want {
		t.Errorf("fetched %d of %d bytes", fetched, size)
	}
}
