package outbox

import (
	"bytes"
	"cmp"
	"errors"
	"io"
	"io/fs"
	"math"
	"os"
	"sync"

	"github.com/sluice-relay/sluice/internal/lib/platform"
)

// maxSyncs bounds the syncs in progress, each of which takes a thread and a descriptor. Each
// session has its own file, so one at a time, a disk that syncs in 10 ms would cover only 100
// sessions in a second.
const maxSyncs = 32

// syncSegments puts the events on the disk that no relay has yet. Left to the kernel, a
// failed write would go unnoticed, and they would vanish from the file later (R3003).
func (o *Outbox) syncSegments() error {
	var due []*segment
	o.mu.Lock()
	for _, g := range o.segments {
		switch {
		case g.pending() == 0:
			g.unsynced = nil
		case g.synced < g.end.bytes:
			due = append(due, g)
		}
	}
	o.mu.Unlock()
	return syncAll(due, o.syncSegment)
}

// syncAll calls syncOne for all segments, maxSyncs at a time, and returns the first error.
func syncAll(segments []*segment, syncOne func(*segment) error) error {
	errs := make([]error, len(segments))
	slots := make(chan struct{}, maxSyncs)
	var wg sync.WaitGroup
	for i, g := range segments {
		slots <- struct{}{}
		wg.Go(func() {
			errs[i] = syncOne(g)
			<-slots
		})
	}
	wg.Wait()
	return cmp.Or(errs...)
}

func (o *Outbox) syncSegment(g *segment) error {
	f, err := os.OpenFile(o.path(g.number), os.O_RDWR, 0)
	if errors.Is(err, fs.ErrNotExist) {
		return nil // evicted, or the sender reports the loss
	}
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }() // syncs report failed writes
	o.mu.Lock()
	end, suspect := g.end.bytes, g.suspect
	at, unsynced := g.unsyncedAt(), g.unsynced
	o.mu.Unlock()
	// A new descriptor does not hear of a failure that another has heard of, so check the data too.
	if suspect || !holds(f, at, unsynced) {
		if err := o.rewrite(f, g); err != nil {
			return err
		}
	}
	if err := f.Sync(); err != nil {
		// At once, so that the pages stay in memory for the next sync, even another process's.
		return errors.Join(err, o.rewrite(f, g))
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	g.synced = end
	later := g.unsynced[max(end-g.unsyncedAt(), 0):]
	g.unsynced = append([]byte(nil), later...) // frees the rest
	return nil
}

// holds reports whether f has the text at an offset, or is too short: the sender reports that.
func holds(f *os.File, offset int64, text []byte) bool {
	got := make([]byte, len(text))
	_, err := f.ReadAt(got, offset)
	return errors.Is(err, io.EOF) || (err == nil && bytes.Equal(got, text))
}

// unsyncedAt returns the offset at which g.unsynced begins.
func (g *segment) unsyncedAt() int64 { return g.end.bytes - int64(len(g.unsynced)) }

// rewrite writes a segment again after a failed sync (R3975).
func (o *Outbox) rewrite(f *os.File, g *segment) error {
	o.mu.Lock()
	at, text := g.unsyncedAt(), g.unsynced // a failure may also have hit events after the sync began
	o.mu.Unlock()
	// What precedes the copy is synced, acknowledged or an earlier process's. If it is lost,
	// so is its last line end, without which the next event would be part of a damaged line.
	if at > 0 {
		at--
		text = append([]byte{'\n'}, text...)
	}
	_, err := f.WriteAt(text, at)
	err = errors.Join(err, platform.Rewrite(f, at))
	o.update(func() { g.suspect = err != nil })
	return err
}

// readSegment is os.ReadFile, with zeros for what the disk has lost.
func readSegment(path string) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	text, err := io.ReadAll(io.NewSectionReader(platform.ZeroLost{File: f}, 0, math.MaxInt64))
	return text, errors.Join(err, f.Close())
}

// mend fills the holes in text, which is from an offset of a segment's file. The kernel returns
// zeros for data that it has dropped after a failed write, and no event contains one. at and
// unsynced are the segment's copy from before the file was read.
func mend(text []byte, offset, at int64, unsynced []byte) {
	if bytes.IndexByte(text, 0) < 0 {
		return
	}
	if at <= offset {
		copy(text, unsynced[offset-at:])
	} else if before := at - offset; before <= int64(len(text)) {
		text[before-1] = '\n'
		copy(text[before:], unsynced)
	}
}
