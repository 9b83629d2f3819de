package historystore

import (
	"context"

	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/lib/sqldb"
)

// This file lets a start read the file ahead (R4490). Each kind of read that a start repeats
// takes a step of Log.start: trims, the checkpoint's items, Read and the follower's batches.

var _ history.DiskLog = (*Log)(nil)

// ExpectReads implements history.DiskLog.
func (l *Log) ExpectReads(share float64) { l.start.Expect(share) }

// IsCold implements history.DiskLog.
func (l *Log) IsCold() bool { return l.start.IsCold() }

// stepFollower notes what a follower has read. The start is over when it reaches the log's end.
func (l *Log) stepFollower(ctx context.Context, s stretch) {
	if s.next > s.last {
		l.start.End()
		return
	}
	if s.isFirst { // a recovery without a checkpoint
		l.start.Expect(1)
	}
	used := 0
	for _, b := range s.batches {
		used += packedBytes(b.parts)
	}
	l.start.Step(ctx, used)
}

// rowsPerStep spaces the steps for the totals. They have many small rows, and a step costs a
// system call.
const rowsPerStep = 64

// rowSteps turns the rows of one query into steps.
type rowSteps struct{ rows, bytes int }

func (s *rowSteps) add(start *sqldb.ReadAhead, bytes int) {
	s.rows++
	s.bytes += bytes
	if s.rows == rowsPerStep {
		start.Step(context.Background(), s.bytes)
		*s = rowSteps{}
	}
}

func packedBytes(parts [][]byte) (n int) {
	for _, p := range parts {
		n += len(p)
	}
	return n
}
