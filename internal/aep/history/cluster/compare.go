package cluster

import (
	"context"
	"fmt"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/sluice-relay/sluice/internal/aep/history"
)

// compare returns the stream's state if it is still the stream that f has read.
// Otherwise it ends Follow, once the stream has a new identity.
func (f *follower) compare(ctx context.Context) (*jetstream.StreamInfo, error) {
	reconnects := f.conn.reconnects()
	info, err := f.lookUp(ctx)
	if err != nil {
		return nil, err
	}
	now := identify(info)
	if f.identity == nil {
		f.identity = &now
	}
	if now == *f.identity && !f.restored {
		if f.restored, err = f.differs(ctx, info.State.LastSeq); err != nil {
			return nil, err
		}
		if !f.restored {
			f.reconnects = reconnects
			return info, nil
		}
	}
	if now.id == f.identity.id && now.generation <= f.identity.generation {
		if err := f.markRestore(ctx, info.Config); err != nil {
			return nil, fmt.Errorf("%w: %w", history.ErrReplaced, err)
		}
	}
	f.fail(history.ErrReplaced)
	return nil, history.ErrReplaced
}

// markRestore handles a stream that was restored from a backup. It appends a marker, at which
// readers are told of a gap (R861), and then gives the stream a new identity. All nodes use the
// same message id, so the marker is stored only once.
func (f *follower) markRestore(ctx context.Context, config jetstream.StreamConfig) error {
	_, marker := history.Loss()
	if _, err := f.Append(ctx, "restored-"+f.identity.boot(), marker); err != nil {
		return err
	}
	return f.raiseGeneration(ctx, config, *f.identity)
}

// differs reports whether the stream, which ends at last, has lost or changed a
// message that f has read. An expired or trimmed message is no difference.
func (f *follower) differs(ctx context.Context, last uint64) (bool, error) {
	if last+1 < f.next {
		// A replica can be a moment ahead of its leader. A write settles it.
		if number, err := f.anchor(ctx); err != nil || number < f.next {
			return err == nil, err
		}
	}
	for _, known := range []messageID{f.last, f.durable} {
		if known.number == 0 {
			return false, nil
		}
		m, err := f.askLeader(ctx, known.number)
		if err != nil {
			return false, err
		}
		if m.number == known.number {
			if !m.stored.Equal(known.stored) {
				return true, nil
			}
			return f.reusedAfter(ctx, known.number)
		}
	}
	// The durable message is gone. If it was trimmed, so are all before it.
	info, err := f.lookUp(ctx)
	return err == nil && info.State.FirstSeq < f.durable.number, err
}

// reusedAfter reports whether the stream has a new message between number and f.next, where all
// that the follower had read has expired. That shows that a restored stream has used those
// numbers again.
func (f *follower) reusedAfter(ctx context.Context, number uint64) (bool, error) {
	if number+1 >= f.next {
		return false, nil
	}
	m, err := f.askLeader(ctx, number+1)
	return m.number < f.next && m.stored.After(f.last.stored), err
}
