package cluster

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/sluice-relay/sluice/internal/aep/history"
)

const (
	// searchBytes is the size of the first requests in the search for a checkpoint.
	searchBytes = 128 << 10
	// The search begins with the last searchNumbers of the stream. After a stop, the save ends
	// there. Each further range is searchGrowth times as long.
	searchNumbers = 16
	searchGrowth  = 4
	// maxEarlierSaves bounds the search for an intact save behind a damaged one.
	maxEarlierSaves = 8
)

var _ history.Checkpoints = (*Log)(nil)

// Load returns the items of the chain that covers the most of the log (R1621).
func (l *Log) Load(ctx context.Context) ([]history.Item, error) {
	l.turns.load(0)
	info, err := l.lookUp(ctx)
	if err != nil {
		return nil, l.readError(err)
	}
	items, end, err := l.loadUpTo(ctx, info.State.FirstSeq, info.State.LastSeq)
	l.turns.load(end.Head)
	// An earlier save may be intact, and the log then has what its totals lack.
	for tries, earlier := 0, err; errors.Is(earlier, history.ErrDamaged) && end.number > 1 && tries < maxEarlierSaves; tries++ {
		items, end, earlier = l.loadUpTo(ctx, info.State.FirstSeq, end.number-1)
	}
	return items, err
}

// loadUpTo loads the best save that ends no later than a message. If its chain is damaged,
// end is the earliest piece that could be read.
func (l *Log) loadUpTo(ctx context.Context, first, last uint64) (_ []history.Item, end piece, _ error) {
	s := search{Log: l, first: max(first, 1), last: last}
	if err := s.run(ctx); err != nil {
		return nil, end, l.readError(err)
	}
	if s.best.number == 0 {
		return nil, end, cmp.Or(s.damage, history.ErrNoCheckpoint)
	}
	end = s.best
	data, err := l.readChain(ctx, &end)
	if err != nil {
		return nil, end, err
	}
	items, err := decodeBlocks(data)
	return items, s.best, err
}

// search looks for the last message of the save that covers the most of the log. A save is
// stored after the batches that it covers, so the search can stop once it has gone back to the
// batch that the best save so far covers. It therefore reads about as much as Follow will
// replay.
type search struct {
	*Log
	first  uint64 // of the stream
	last   uint64 // no later message counts
	best   piece
	damage error

	readBytes    int
	requestBytes int
}

// run searches ever longer ranges, from the end of the stream backwards. A request may be
// as large as all that the earlier ranges held, so a long search takes few round trips.
func (s *search) run(ctx context.Context) error {
	count := uint64(searchNumbers)
	for to := s.last; to >= s.first && to > s.best.Number; count *= searchGrowth {
		from := to - min(count-1, to-s.first)
		s.requestBytes = min(max(s.readBytes, searchBytes), maxFetchBytes)
		if err := s.visit(ctx, from, to); err != nil {
			return err
		}
		to = from - 1
	}
	return nil
}

// visit searches a range of numbers. NATS reads only forwards, and most numbers of a
// quiet stream have expired, so it halves the range and takes the later half first.
func (s *search) visit(ctx context.Context, from, to uint64) error {
	from = max(from, s.best.Number+1)
	if from > to {
		return nil
	}
	messages, err := s.fetch(ctx, from, int(min(to-from+1, maxFetchMessages)), s.requestBytes)
	if err != nil || len(messages) == 0 {
		return err
	}
	for _, m := range messages {
		s.consider(m)
		if m.number <= to {
			s.readBytes += len(m.data)
		}
	}
	last := messages[len(messages)-1].number
	if last >= to {
		return nil
	}
	middle := last + (to-last)/2
	if err := s.visit(ctx, middle+1, to); err != nil {
		return err
	}
	return s.visit(ctx, last+1, middle)
}

func (s *search) consider(m message) {
	if m.header.Get(headerKind) != kindCheckpoint || m.number > s.last {
		return
	}
	p, err := openPiece(m)
	if err != nil {
		s.damage = err
		return
	}
	better := cmp.Or(cmp.Compare(p.Number, s.best.Number), cmp.Compare(p.number, s.best.number)) > 0
	if p.Last && p.Head >= s.first && better {
		s.best = p
	}
}

// readChain returns the data of the chain that ends with p, which it moves back as it reads.
func (l *Log) readChain(ctx context.Context, p *piece) (pieces, error) {
	data := pieces{p.data}
	for p.Previous != 0 {
		messages, err := l.fetch(ctx, p.Previous, 1, maxFetchBytes)
		if err != nil {
			return nil, l.readError(err)
		}
		if hasHole(messages, p.Previous) {
			return nil, l.explainHole(ctx, *p)
		}
		previous, err := openPiece(messages[0])
		if err != nil {
			return nil, err
		}
		if previous.sum != p.PreviousSum {
			return nil, damaged("message %d was replaced", p.Previous)
		}
		*p = previous
		data = append(data, p.data)
	}
	slices.Reverse(data)
	return data, nil
}

// explainHole returns the error for a chain that lacks the message before p.
func (l *Log) explainHole(ctx context.Context, p piece) error {
	info, err := l.lookUp(ctx)
	switch {
	case err != nil:
		return l.readError(err)
	case info.State.FirstSeq > p.Head:
		return history.ErrNoCheckpoint
	}
	return damaged("message %d is missing", p.Previous)
}
