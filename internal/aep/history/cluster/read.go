package cluster

import (
	"context"
	"fmt"
	"slices"

	"github.com/sluice-relay/sluice/internal/aep/history"
)

// minReadBytes lets one request pass over a run of heartbeats.
const minReadBytes = 16 << 10

// Read returns the durable parts of batches (R860). It uses the requests that
// Follow uses, so it needs no consumer and no further permission. A batch of one
// part, asked for by its number, costs one request.
func (l *Log) Read(ctx context.Context, from, to uint64, maxBytes int) (history.Slice, error) {
	p := page{Slice: history.Slice{Next: from}, to: to, room: maxBytes, next: from}
	if from > to {
		info, err := l.lookUp(ctx)
		if err != nil {
			return history.Slice{}, l.readError(err)
		}
		p.First = info.State.FirstSeq
	}
	for p.next <= to && len(p.Batches) == 0 {
		if err := l.fillPage(ctx, &p); err != nil {
			return history.Slice{}, l.readError(err)
		}
	}
	if p.next > to {
		p.Next = max(p.Next, to+1)
	}
	p.Next = max(p.Next, p.First)
	return p.Slice, nil
}

func (l *Log) readError(err error) error {
	return fmt.Errorf("read the JetStream stream %q: %w", l.stream, err)
}

// page is the state of one call of Read.
type page struct {
	history.Slice
	to      uint64
	room    int      // bytes
	next    uint64   // the message to read
	parts   [][]byte // of the batch that next is in
	rewound bool     // next has gone back to the head of the first batch
}

// fillPage reads the next run of messages.
func (l *Log) fillPage(ctx context.Context, p *page) error {
	messages, err := l.fetch(ctx, p.next, int(min(p.to-p.next+1, maxFetchMessages)), min(max(p.room, minReadBytes), maxFetchBytes))
	if err != nil {
		return err
	}
	if hasHole(messages, p.next) {
		info, err := l.lookUp(ctx)
		switch {
		case err != nil:
			return err
		case info.State.LastSeq < p.to:
			return history.ErrReplaced
		case info.State.FirstSeq > p.next:
			first := info.State.FirstSeq
			p.First = max(p.First, first)
			p.next = first
			p.parts = nil
			messages = slices.DeleteFunc(messages, func(m message) bool { return m.number < first })
		case len(messages) == 0:
			p.next = p.to + 1
		}
	}
	for _, m := range messages {
		if !p.add(m) {
			break
		}
	}
	return nil
}

// add takes the next stored message, and reports whether the one after it is wanted.
func (p *page) add(m message) (more bool) {
	end := m.number + min(headerNumber(m.header, headerRest), maxParts)
	if m.number > p.to {
		p.next = p.to + 1
		return false
	}
	p.next = m.number + 1
	// A batch that ends beyond the range may be torn, and others then follow within it.
	if end > p.to || m.header.Get(headerKind) != kindDurable {
		return true
	}
	// The durable parts are the last of their batch.
	head := end + 1 - min(max(headerNumber(m.header, headerDurable), 1), end)
	if head == m.number {
		p.parts = nil // those of a torn batch
	}
	switch {
	case head+uint64(len(p.parts)) == m.number:
	case len(p.Batches) > 0: // the next call deals with it
		p.next = p.Next
		return false
	case !p.rewound && head >= p.First:
		p.next = head
		p.parts = nil
		p.rewound = true
		return false
	default: // its head is trimmed
		p.First = end + 1
		p.next = end + 1
		p.parts = nil
		return false
	}
	p.parts, p.room = append(p.parts, m.data), p.room-len(m.data)
	if m.number < end {
		return true
	}
	p.Batches = append(p.Batches, history.Batch{Number: end, Parts: p.parts})
	p.Next = end + 1
	p.parts = nil
	return p.room > 0
}
