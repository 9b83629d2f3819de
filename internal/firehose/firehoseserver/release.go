package firehoseserver

import (
	"errors"
	"fmt"
	"slices"

	"github.com/sluice-relay/sluice/engine/stream"
)

func (p *Producer) enqueueLocked(e *submission) {
	p.lastEntry++
	e.number = p.lastEntry
	p.queue = append(p.queue, e)
}

// publish handles every frame except commits of the local log.
func (p *Producer) publish(body Body, kind uint8, needsSync bool) (int64, error) {
	if err := p.check(body, kind); err != nil {
		return 0, err
	}
	p.mu.Lock()
	if err := p.openLocked(); err != nil {
		p.mu.Unlock()
		return 0, err
	}
	e := &submission{body: body, waits: true, needsSync: needsSync}
	p.enqueueLocked(e)
	p.mu.Unlock()
	err := p.syncFor(e)

	p.mu.Lock()
	defer p.mu.Unlock()
	if e.over {
		return e.seq, e.err
	}
	if err == nil {
		// It is still queued after its sync, so the head of the queue is a commit
		// beyond the synced position.
		err = fmt.Errorf("%w: synced through %d", ErrLogBehind, p.synced)
	}
	p.queue = slices.DeleteFunc(p.queue, func(q *submission) bool { return q == e })
	// It may have blocked commits that are ready.
	if later := p.releaseLocked(); later != nil {
		p.cfg.Failed(later)
	}
	return 0, err
}

// syncFor syncs the log, unless another sync has made e ready, and publishes
// the frames that this releases.
func (p *Producer) syncFor(e *submission) error {
	p.syncMu.Lock()
	defer p.syncMu.Unlock()
	p.mu.Lock()
	over, covers := e.over, p.lastEntry
	needed := p.syncNeededLocked(e)
	p.mu.Unlock()
	if over {
		return nil
	}
	var position uint64
	if needed {
		var err error
		if position, err = p.cfg.SyncLog(); err != nil {
			return fmt.Errorf("firehose: sync the log: %w", err)
		}
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if needed || p.cfg.SyncLog == nil {
		p.syncedLocked(position, covers)
	}
	e.ready = true
	return p.releaseLocked()
}

// syncNeededLocked reports whether e needs a sync, either for itself (F44) or
// for frames ahead of it.
func (p *Producer) syncNeededLocked(e *submission) bool {
	return p.cfg.SyncLog != nil && (e.needsSync || (len(p.queue) > 0 && p.queue[0] != e))
}

// syncedLocked records a sync that covers the submissions up to number covers.
func (p *Producer) syncedLocked(position, covers uint64) {
	p.synced = max(p.synced, position)
	for _, e := range p.queue {
		if e.waits && e.number <= covers {
			e.ready = true
		}
	}
}

// releaseLocked publishes the ready frames at the head of the queue. If
// numbering or the ring fails, commits stay held, and callers waiting on ready
// frames get the error (F28, F46).
func (p *Producer) releaseLocked() error {
	published := 0
	defer func() {
		if published > 0 {
			p.cfg.Published()
		}
	}()
	for len(p.queue) > 0 {
		e := p.queue[0]
		if (!e.waits && e.position > p.synced) || (e.waits && !e.ready) {
			return nil
		}
		seq, bad, err := p.numberLocked(e.body)
		if err != nil && !bad {
			p.failReadyLocked(err)
			return err
		}
		if err == nil {
			published++
		} else if !e.waits {
			p.cfg.Failed(fmt.Errorf("firehose: commit dropped: %w", err))
		}
		p.popLocked(seq, err)
	}
	return nil
}

// numberLocked gives a body the next number and puts it into the ring. bad
// reports that the error is the fault of this body alone.
func (p *Producer) numberLocked(body Body) (seq int64, bad bool, err error) {
	seq, err = p.cfg.Numbers.Use(func(seq int64) error {
		frame, err := encode(body, seq)
		if err != nil {
			bad = true
			return err
		}
		_, err = p.cfg.Ring.Publish(seq, body.Kind(), frame)
		return err
	})
	if errors.Is(err, stream.ErrBootFull) {
		p.fatal = err
	}
	return seq, bad, err
}

// popLocked completes and removes the head of the queue.
func (p *Producer) popLocked(seq int64, err error) {
	e := p.queue[0]
	p.queue[0] = nil
	p.queue = p.queue[1:]
	if !e.waits {
		p.heldBytes -= int64(e.body.SizeBytes())
	}
	e.over = true
	e.seq = seq
	e.err = err
}

// failReadyLocked fails each ready submission that has a waiting caller.
func (p *Producer) failReadyLocked(err error) {
	p.queue = slices.DeleteFunc(p.queue, func(e *submission) bool {
		if !e.waits || !e.ready {
			return false
		}
		e.over, e.err = true, err
		return true
	})
}

// flush syncs the log if something is held, and publishes it.
func (p *Producer) flush() error {
	p.syncMu.Lock()
	defer p.syncMu.Unlock()
	p.mu.Lock()
	covers, held := p.lastEntry, len(p.queue)
	p.mu.Unlock()
	if held == 0 {
		return nil
	}
	var position uint64
	if p.cfg.SyncLog != nil {
		var err error
		if position, err = p.cfg.SyncLog(); err != nil {
			return fmt.Errorf("firehose: sync the log: %w", err)
		}
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.syncedLocked(position, covers)
	return p.releaseLocked()
}

// wakeBackground tells the background goroutine that something is held.
func (p *Producer) wakeBackground() {
	select {
	case p.wake <- struct{}{}:
	default:
	}
}

// background syncs the log every SyncInterval while something is held (F45).
func (p *Producer) background() {
	defer close(p.done)
	for {
		select {
		case <-p.closing:
			return
		case <-p.wake:
		}
		for p.cfg.SyncLog != nil && p.holds() {
			select {
			case <-p.closing:
				return
			case <-p.cfg.After(p.cfg.SyncInterval):
			}
			if err := p.flush(); err != nil {
				p.cfg.Failed(err)
			}
		}
	}
}

// holds reports whether a commit is held.
func (p *Producer) holds() bool {
	commits, _ := p.Held()
	return commits > 0
}

// Stop shuts down cleanly (F48). It refuses new frames and consumers, syncs the
// log and publishes the held frames. Then it calls drain to let consumers catch
// up, stores L and E, and calls drop to disconnect them without a close frame.
// drain and drop may be nil.
//
// If the sync fails and commits stay held, no clean mark is stored, so the next
// start treats the stop as a crash (F47). A second call returns ErrPhase.
func (p *Producer) Stop(drain, drop func()) error {
	p.mu.Lock()
	if p.Phase() == PhaseStopped {
		p.mu.Unlock()
		return ErrPhase
	}
	p.phase.Store(uint32(PhaseStopped))
	p.mu.Unlock()
	close(p.closing)
	<-p.done
	err := p.flush()
	if drain != nil {
		drain()
	}
	p.mu.Lock()
	held := len(p.queue)
	p.mu.Unlock()
	_, outdated := p.cfg.Ring.Numbers()
	if stopErr := p.cfg.Numbers.Stop(outdated, err == nil && held == 0); stopErr != nil {
		err = errors.Join(err, stopErr)
	}
	if err == nil && held > 0 {
		err = fmt.Errorf("%w: %d held frames are discarded", ErrLogBehind, held)
	}
	if drop != nil {
		drop()
	}
	return err
}
