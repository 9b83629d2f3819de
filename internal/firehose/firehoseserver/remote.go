package firehoseserver

import (
	"fmt"
	"slices"

	"github.com/sluice-relay/sluice/codec/firehose"
)

// Submit takes a frame of any kind from a producer whose log the relay cannot
// sync (F52). The frame is published once the log is synced through position
// and all frames before it are published. Submit returns its number, or 0 if it
// is held. After an error the frame was not taken.
func (p *Producer) Submit(body Body, position uint64) (int64, error) {
	if err := p.check(body, body.Kind()); err != nil {
		return 0, err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if err := p.openLocked(); err != nil {
		return 0, err
	}
	if err := p.releaseLocked(); err != nil { // what a failed reservation left behind
		return 0, err
	}
	size := int64(body.SizeBytes())
	switch {
	case len(p.queue) == 0 && position <= p.synced:
		return p.publishNowLocked(body)
	case len(p.queue) >= p.cfg.HeldFrames:
		return 0, fmt.Errorf("%w: more than %d frames (FIREHOSE_REPLAY_FRAMES)", ErrHeldFull, p.cfg.HeldFrames)
	case p.heldBytes+size > p.cfg.HeldBytes:
		return 0, fmt.Errorf("%w: more than %d bytes (FIREHOSE_REPLAY_BYTES)", ErrHeldFull, p.cfg.HeldBytes)
	}
	p.heldBytes += size
	p.enqueueLocked(&submission{body: body, position: position})
	return 0, nil
}

// Forward publishes another host's frame (F61). It is not in the producer's log,
// so it does not wait behind held frames.
func (p *Producer) Forward(body Body) (int64, error) {
	if err := p.check(body, body.Kind()); err != nil {
		return 0, err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if err := p.openLocked(); err != nil {
		return 0, err
	}
	return p.publishNowLocked(body)
}

// Gap tells every consumer that another host's frames may be missing (F72). The
// notice takes a number and a place in the ring like a frame. A cursor from
// before it is therefore below L, and gets either the notice or, once that has
// left the ring or the relay has restarted, the answer of F22.
func (p *Producer) Gap() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if err := p.openLocked(); err != nil {
		return err
	}
	info := firehose.Info{Name: firehose.OutdatedCursor, Message: "frames from an upstream host may be missing"}
	_, err := p.publishNowLocked(notice(info.Append(nil)))
	return err
}

// notice is an encoded #info. It implements Body, and does not show its number.
type notice []byte

func (notice) Kind() uint8 { return firehose.KindInfo }

func (notice) Check() error { return nil }

func (n notice) SizeBytes() int { return len(n) }

func (n notice) Append(dst []byte, _ int64) ([]byte, error) { return append(dst, n...), nil }

func (p *Producer) publishNowLocked(body Body) (int64, error) {
	seq, _, err := p.numberLocked(body)
	if err == nil {
		p.cfg.Published()
	}
	return seq, err
}

// Synced is LogSynced for a caller that retries: it returns the error, and the
// frames that could not be published stay held.
func (p *Producer) Synced(position uint64) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.synced = max(p.synced, position)
	if err := p.openLocked(); err != nil {
		return err
	}
	return p.releaseLocked()
}

// Reset is Synced for a producer that has restarted and whose log now ends at
// position. Frames held beyond it are discarded, because their writes are lost
// and their positions will be used again (F47).
func (p *Producer) Reset(position uint64) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if err := p.openLocked(); err != nil {
		return err
	}
	p.synced = position
	p.queue = slices.DeleteFunc(p.queue, func(e *submission) bool {
		lost := e.position > position
		if lost {
			p.heldBytes -= int64(e.body.SizeBytes())
		}
		return lost
	})
	return p.releaseLocked()
}

// Progress returns how far the log is synced and how many frames wait. It may
// block while numbers are being reserved.
func (p *Producer) Progress() (synced uint64, held int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.synced, len(p.queue)
}
