package historystore

import (
	"context"
	"time"

	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/lib/sqldb"
)

// appended is this process's latest batch, which saves a waiting follower a
// read. Immutable.
type appended struct {
	batch
	superseded chan struct{} // closed by the next append
}

// Follow implements history.Log.
func (l *Log) Follow(ctx context.Context, from uint64, deliver func(number uint64, parts [][]byte) error) error {
	poll := time.NewTicker(l.cfg.PollInterval)
	defer poll.Stop()
	for woken := false; ctx.Err() == nil; {
		own := l.latest.Load()
		batches, last := []batch{own.batch}, own.number
		if !woken || own.number != from {
			var err error
			if batches, last, err = l.readFrom(from); err != nil {
				return err
			}
		}
		for _, b := range batches {
			if err := deliver(b.number, b.parts); err != nil {
				return err
			}
			from = b.number + 1
		}
		if from, woken = max(from, 1), false; from <= last {
			continue
		}
		select {
		case <-own.superseded:
			woken = true
		case <-poll.C:
		case <-ctx.Done():
		}
	}
	return ctx.Err()
}

// readFrom returns a follower's next batches, and the log's last number.
func (l *Log) readFrom(from uint64) (batches []batch, last uint64, err error) {
	err = l.read(func(c *sqldb.Conn, t totals) (err error) {
		last = t.last
		switch {
		case from > last+1:
			return history.ErrReplaced
		case from != 0 && from <= t.trimmed:
			return history.ErrLost
		case from == 0 && last != 0 && t.trimmed == last:
			batches = []batch{{number: last}}
		default:
			batches, err = readSlice(c, max(from, t.trimmed+1), last)
		}
		return err
	})
	return batches, last, err
}

// Read implements history.Log.
func (l *Log) Read(_ context.Context, from, to uint64, maxBytes int) (history.Slice, error) {
	return sliceOf(l.read, from, to, maxBytes)
}

func sliceOf(read func(func(*sqldb.Conn, totals) error) error, from, to uint64, maxBytes int) (s history.Slice, err error) {
	err = read(func(c *sqldb.Conn, t totals) error {
		s.First, s.Next = t.trimmed+1, max(from, t.trimmed+1)
		if from <= to && to > t.last {
			return history.ErrReplaced
		}
		batches, err := readRows(c, s.Next, to, sliceBytes, maxBytes)
		for _, b := range batches {
			s.Batches, s.Next = append(s.Batches, history.Batch{Number: b.number, Parts: b.parts}), b.number+1
		}
		return err
	})
	return s, err
}
