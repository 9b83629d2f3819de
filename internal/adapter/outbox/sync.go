package outbox

import (
	"cmp"
	"errors"
	"io/fs"
	"os"

	"github.com/sluice-relay/sluice/internal/lib/platform"
)

// syncSegments puts the events on the disk that no relay has yet. Left to the kernel, a
// failed write would go unnoticed, and they would vanish from the file later (R3003).
func (o *Outbox) syncSegments() (err error) {
	ends := map[*segment]int64{}
	o.mu.Lock()
	for _, g := range o.segments {
		if g.pending() > 0 && g.synced < g.end.bytes {
			ends[g] = g.end.bytes
		}
	}
	o.mu.Unlock()
	for g, end := range ends {
		err = cmp.Or(err, o.syncSegment(g, end))
	}
	return err
}

func (o *Outbox) syncSegment(g *segment, end int64) error {
	f, err := os.OpenFile(o.path(g.number), os.O_RDWR, 0)
	if errors.Is(err, fs.ErrNotExist) {
		return nil // evicted, or the sender reports the loss
	}
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }() // syncs report failed writes
	err = f.Sync()
	o.mu.Lock()
	if err == nil {
		g.synced = end
	}
	end = g.end.bytes // a failure may also have hit later events
	o.mu.Unlock()
	if err != nil {
		// At once, so that the pages stay in memory for the next sync, even another process's.
		return errors.Join(err, platform.Rewrite(f, end))
	}
	return nil
}
