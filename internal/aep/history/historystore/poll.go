package historystore

import (
	"context"
	"sync"
	"sync/atomic"

	"github.com/sluice-relay/sluice/internal/lib/sqldb"
	"github.com/sluice-relay/sluice/internal/lib/tick"
)

// poller looks for other relays' rows on behalf of a follower (R809).
//
// No row is missed: after any commit, the next poll compares the log's last number with the
// follower's. It stays silent only if the follower has got that far, or if that row is this
// process's own, whose append wakes the follower. The follower then sees from the number whether
// other rows precede it.
type poller struct {
	// Immutable after construction.
	log   *Log
	found chan struct{} // holds one token to make the follower read
	stop  func()        // waits for the goroutine

	file *sqldb.Watch // owned by the goroutine

	next atomic.Uint64 // the number that the follower waits for
}

func (l *Log) startPoller(ctx context.Context) *poller {
	p := &poller{log: l, found: make(chan struct{}, 1), file: l.db.Watch()}
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	running.Go(func() { tick.Poll(ctx, l.cfg.PollInterval, p.poll) })
	p.stop = func() {
		cancel()
		running.Wait()
	}
	return p
}

func (p *poller) poll() {
	if !p.file.Changed() {
		return
	}
	p.log.records.look()
	if p.isFollowed() {
		return
	}
	select {
	case p.found <- struct{}{}:
	default:
	}
}

// isFollowed reports whether the follower gets to the log's end without the poller. An error is
// left to the follower's read.
func (p *poller) isFollowed() bool {
	next := p.next.Load()
	var last uint64
	err := p.log.db.Read(func(c *sqldb.Conn) error { return c.Row("SELECT last FROM totals", nil, &last) })
	own := p.log.latest.Load().batches
	isOwn := len(own) > 0 && own[len(own)-1].number == last
	return err == nil && (last+1 == next || (last >= next && isOwn))
}
