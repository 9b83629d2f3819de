package historystore

import (
	"cmp"
	"context"

	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/lib/sqldb"
)

// appended is this process's latest commit, which saves a waiting follower a
// read. Immutable.
type appended struct {
	batches    []batch
	superseded chan struct{} // closed by the next append
}

// stretch is a follower's next batches.
type stretch struct {
	batches    []batch
	from, next uint64 // the numbers that it covers
	last       uint64 // of the log
	isFirst    bool   // no earlier batch is left
	drops      *history.Drops
}

// Follow implements history.Log.
func (l *Log) Follow(ctx context.Context, from uint64, deliver func(number uint64, parts [][]byte) error) error {
	return l.FollowPast(ctx, from, deliver, func(history.Hole) error { return history.ErrLost })
}

// FollowPast implements history.FleetLog.
func (l *Log) FollowPast(ctx context.Context, from uint64, deliver func(uint64, [][]byte) error, hole func(history.Hole) error) error {
	others := l.startPoller(ctx)
	defer others.stop()
	for woken := false; ctx.Err() == nil; {
		own := l.latest.Load()
		s := stretch{batches: own.batches, from: from, next: from + uint64(len(own.batches))}
		if !woken || len(own.batches) == 0 || own.batches[0].number != from {
			var err error
			if s, err = l.readFrom(from); err != nil {
				return err
			}
			l.stepFollower(ctx, s)
		}
		if err := s.pass(deliver, hole); err != nil {
			return err
		}
		from, woken = s.next, false
		if from <= s.last {
			continue
		}
		others.next.Store(from)
		select {
		case <-own.superseded:
			woken = true
		case <-others.found:
		case <-ctx.Done():
		}
	}
	return ctx.Err()
}

func (s stretch) pass(deliver func(uint64, [][]byte) error, hole func(history.Hole) error) error {
	from := s.from
	skipTo := func(number uint64) error {
		if number <= from {
			return nil
		}
		return hole(history.Hole{From: from, To: number - 1, Drops: s.drops})
	}
	for _, b := range s.batches {
		if err := skipTo(b.number); err != nil {
			return err
		}
		if err := deliver(b.number, b.parts); err != nil {
			return err
		}
		from = b.number + 1
	}
	return skipTo(s.next)
}

func (l *Log) readFrom(from uint64) (s stretch, err error) {
	err = l.read(func(c *sqldb.Conn, t *totals) (err error) {
		s = stretch{from: cmp.Or(from, t.trimmed+1), last: t.last, drops: t.drops(), isFirst: from <= t.trimmed+1}
		switch {
		case from > t.last+1:
			return history.ErrReplaced
		case from == 0 && t.last != 0 && t.trimmed == t.last:
			s.batches, s.next = []batch{{number: t.last}}, t.last+1
		default:
			s.batches, s.next, err = readSlice(c, t, s.from, t.last)
		}
		return err
	})
	return s, err
}
