package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/sluice-relay/sluice/internal/aep/history"
)

const (
	maxPieceBytes = 256 << 10
	// piecePause leaves the connection to appends, and followers time to keep up.
	piecePause = 4 * time.Millisecond
	// maxSaveBytes bounds a compressed save, whatever the size of the stream.
	maxSaveBytes = 1 << 30
)

var errNoChain = errors.New("this node has no whole checkpoint to add changes to")

// draft is a save that is not stored yet.
type draft struct {
	base    chain // zero for a whole save
	epoch   uint64
	blocks  pieces
	deleted bool
}

// chain is what a node knows of the checkpoint that it writes.
type chain struct {
	next    link // Head is 0 if there is no chain
	began   time.Time
	changes int64 // the weight of the saves after the whole one
}

// Save collects the parts and stores them with the last, so a save that is abandoned or
// too large takes no room from events (R1624).
func (l *Log) Save(ctx context.Context, p history.Part) error {
	if err := l.save(ctx, p); err != nil {
		l.draft = nil
		l.turns.fail(l.cfg.Heartbeat)
		return fmt.Errorf("save a checkpoint in the JetStream stream %q: %w", l.stream, err)
	}
	return nil
}

func (l *Log) save(ctx context.Context, p history.Part) (err error) {
	if p.First {
		l.draft = l.turns.begin(p.Whole)
	}
	d := l.draft
	if d == nil {
		return errNoChain
	}
	d.deleted = d.deleted || (p.Deleted != 0 && !p.Whole)
	if d.blocks, err = appendBlocks(d.blocks, p.Items); err != nil {
		return err
	}
	size := d.blocks.size()
	if limit := l.maxBytes.Load() / 3; limit > 0 && int64(size) > limit {
		return fmt.Errorf("compressed, it is larger than %d bytes (a third of SLUICE_HISTORY): raise the stream's size limit", limit)
	}
	if size > maxSaveBytes {
		return fmt.Errorf("compressed, it is larger than %d bytes (fixed limit)", maxSaveBytes)
	}
	if !p.Last {
		return nil
	}
	l.draft = nil
	return l.store(ctx, d, p.Number)
}

// store publishes a save, one message at a time.
func (l *Log) store(ctx context.Context, d *draft, number uint64) error {
	if err := l.checkAlone(); err != nil {
		return err
	}
	info, err := l.lookUp(ctx)
	if err != nil {
		return err
	}
	if info.State.LastSeq < number || !l.turns.continues(d.epoch, identify(info)) {
		return history.ErrReplaced
	}
	size := min(maxPieceBytes, l.PartBytes()-linkBytes)
	if size <= 0 {
		return errors.New("the stream's max_msg_size is too small")
	}
	c := d.base
	left := d.blocks.size()
	if c.next.Head == 0 {
		c = chain{next: link{Writer: writerID(l.nodes.id), WholeBytes: int64(left)}, began: time.Now()}
	} else {
		c.changes += max(int64(left), minChangeBytes)
	}
	k := &c.next
	k.Number, k.Deleted = number, k.Deleted || d.deleted
	for {
		n := min(size, left)
		k.Last, k.Age = n == left, time.Since(c.began)
		k.SinceBytes = max(k.WholeBytes, l.turns.bytesSince(k.Head))
		data, sum := k.seal(d.blocks.peek(n))
		ack, err := l.publish(ctx, l.newMessage(kindCheckpoint, data))
		if err != nil {
			return err
		}
		if ack.Sequence <= max(k.Previous, number) {
			return history.ErrReplaced
		}
		k.Head = cmp.Or(k.Head, ack.Sequence)
		k.Previous = ack.Sequence
		k.PreviousSum = sum
		if k.Last {
			l.turns.finish(d.epoch, c)
			return nil
		}
		d.blocks.skip(n)
		left -= n
		if !sleep(ctx, piecePause*time.Duration(n)/maxPieceBytes) {
			return ctx.Err()
		}
	}
}

func writerID(node string) (id [12]byte) {
	copy(id[:], node)
	return id
}
