package history

import "context"

// CursorStatus is what has become of the place that a cursor names (R839).
type CursorStatus string

// The statuses of a cursor.
const (
	Held    CursorStatus = "held"
	Expired CursorStatus = "expired" // retention has removed its batch
	Lost    CursorStatus = "lost"    // this log has not held it, or it is damaged
)

// CursorStatus says what has become of a cursor's place. It blocks, so call it in a job,
// after a Barrier.
func (j *Journal) CursorStatus(ctx context.Context, c Cursor) (CursorStatus, error) {
	head, applied, err := j.readable()
	if err != nil {
		return "", err
	}
	status, err := j.statusInLog(ctx, c, head.Log, applied)
	if status == damaged {
		status = Lost
	}
	return status, err
}

// damaged is the status of a place that is in this log, in an unreadable batch.
const damaged CursorStatus = "damaged"

// statusInLog finds a cursor's status by reading its batch from the log.
func (j *Journal) statusInLog(ctx context.Context, c Cursor, log uint32, applied uint64) (CursorStatus, error) {
	return statusOf(c, log, applied, func(from, to uint64) (Cursor, trims, error) { return j.firstBatch(ctx, from, to) })
}

// batchFinder returns the end of the first batch with from <= number <= to, or the zero Cursor.
type batchFinder func(from, to uint64) (end Cursor, t trims, err error)

func (j *Journal) firstBatch(ctx context.Context, from, to uint64) (Cursor, trims, error) {
	slice, err := j.read(ctx, from, to, 1)
	return slice.firstEnd(), slice.trims(), err
}

func (s Slice) firstEnd() Cursor {
	if len(s.Batches) == 0 {
		return Cursor{}
	}
	return endOf(Cursor{}, s.Batches[0].Number, s.Batches[0].Parts)
}

func statusOf(c Cursor, log uint32, applied uint64, find batchFinder) (CursorStatus, error) {
	if (c.Kind != AtRecord && c.Kind != AtStart) || c.Batch > applied {
		return Lost, nil
	}
	from := max(c.Batch, 1)
	if c.Kind == AtStart {
		from = 1 // a batch up to its number shows that the log was set back
	}
	end, t, err := find(from, c.Batch)
	found := end != Cursor{}
	switch {
	case err != nil:
		return "", err
	case !found && c.Log == log && (c.Kind == AtStart || t.drops.covers(t.first, c.Batch)):
		return Expired, nil
	case !found || c.Kind == AtStart:
		return Lost, nil
	case end.Check == 0 && c.Log == log:
		return damaged, nil
	case end.Check != 0 && end.Check == c.Check:
		return Held, nil
	}
	return Lost, nil
}
