package historystore

import (
	"errors"
	"sync/atomic"
	"testing"

	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/lib/sqldb"
)

const volumeBytes = 6 << 20

// onSmallVolume simulates a volume of the given size, and fails the test if the
// files ever outgrow it.
func onSmallVolume(t *testing.T, cfg Config, size *atomic.Int64) *Log {
	cfg.FreeBytes = func(string) (int64, error) {
		free := size.Load() - sqldb.Size(cfg.Path) - sqldb.Size(cfg.Path+"-wal")
		if free < 0 {
			t.Errorf("the files exceed their volume by %d bytes", -free)
		}
		return free, nil
	}
	return open(t, cfg)
}

// Covers R853.
func TestFullVolumeTrimsWhatEachWriteNeeds(t *testing.T) {
	var size atomic.Int64
	size.Store(volumeBytes)
	l := onSmallVolume(t, testConfig(t), &size)
	var events []history.Record
	for i := range 90 {
		events = append(events, event(string(rune('a'+i%2)), 100_000))
		wantErr(t, add(l, events[i]), nil)
	}
	first := state(t, l).First
	if kept := len(events[first-1:]); kept < 42 || kept > 47 || sqldb.Size(l.cfg.Path)+sqldb.Size(l.cfg.Path+"-wal") > volumeBytes {
		t.Fatalf("kept %d events of 100 kB, want three quarters of the volume", kept)
	}
	wantEvents(t, l, events[first-1:]...)

	// A request that cannot fit costs no events, and does not block later ones.
	wantErr(t, add(l, event("c", 2<<20)), history.ErrRejected)
	wantErr(t, l.Failure(), nil)
	wantEvents(t, l, events[first-1:]...)

	wantErr(t, add(l, marker("a")), nil)
	awaitErasure(t, l)
	wantErased(t, l, events[88])

	wantErr(t, l.Close(), nil)
	l.cfg.MaxBytes = 250_000
	l = onSmallVolume(t, l.cfg, &size)
	wantEvents(t, l, events[87], events[89])

	size.Store(1 << 40)
	wantErr(t, add(l, event("c", volumeBytes)), nil)
}

// Covers R853. The WAL cannot restart while another process reads.
func TestLongReadDoesNotFillTheVolume(t *testing.T) {
	var size atomic.Int64
	size.Store(volumeBytes)
	l := onSmallVolume(t, testConfig(t), &size)
	backup, err := OpenFile(l.cfg.Path)
	wantErr(t, err, nil)
	err = backup.read(func(*sqldb.Conn, *totals) (err error) {
		for i := 0; i < 70 && err == nil; i++ {
			err = add(l, event("a", 100_000))
		}
		if wal := l.WAL(); !wal.Full || wal.Bytes < 100_000 {
			t.Errorf("during the read, the WAL is %+v", wal)
		}
		return err
	})
	wantErr(t, err, sqldb.ErrDiskFull)
	wantErr(t, err, sqldb.ErrLongRead)
	wantErr(t, errors.Join(backup.Close(), add(l, event("a", 100_000))), nil)
	if l.WAL().Full {
		t.Error("the WAL is still full after the read")
	}
	if first := state(t, l).First; first != 1 {
		t.Errorf("trimmed up to %d, which cannot help", first)
	}
}
