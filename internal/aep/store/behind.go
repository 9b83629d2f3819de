package store

import (
	"math"
	"time"

	"github.com/sluice-relay/sluice/engine/fanout"
	"github.com/sluice-relay/sluice/engine/stream"
	"github.com/sluice-relay/sluice/internal/aep/history"
)

// gainPeriod is how long a reader has to make its lag smaller.
const gainPeriod = 5 * time.Second

// Behind sums up the readers that catch up (R3140).
type Behind struct {
	Readers    int64
	NotGaining int64         // of those
	Lag        time.Duration // of the one that is furthest back
}

// Behind describes the readers of one loop. It compares each with what earlier calls saw of it,
// because a sum over all would also grow when more readers return. Loop only.
func (s *Store) Behind(w *Worker) (b Behind) {
	now := w.Loop().Now()
	newest := s.timeOf(s.Head())
	trends := make(map[*Reader]trend, len(w.trends))
	notGaining := 0
	readersPerSample := w.Set().SampleCursors(func(a fanout.Archive, reached *stream.Entry) {
		r := a.(*Reader)
		var lag time.Duration
		// With a narrow filter, one page can take longer than gainPeriod.
		at := max(s.timeOf(r.placeAt(reached)), r.readMillis.Load())
		if 0 < at && at < newest {
			lag = time.Duration(newest-at) * time.Millisecond
		}
		b.Lag = max(b.Lag, lag)
		t := w.trends[r].with(lag, now)
		trends[r] = t
		if t.notGaining {
			notGaining++
		}
	})
	w.trends = trends
	b.Readers = int64(math.Round(readersPerSample * float64(len(trends))))
	b.NotGaining = int64(math.Round(readersPerSample * float64(notGaining)))
	return b
}

// timeOf returns the time of a place in Unix milliseconds, or 0 if that is not known.
func (s *Store) timeOf(at history.Cursor) int64 {
	switch at.Kind {
	case history.InMemory:
		return s.times.of(stream.Pos(at.Batch))
	case history.AtTime: // it may be long before the oldest event
		return 0
	}
	return at.Time
}

// trend is a reader's lag at the start of the current period, and how the last period ended.
// The zero value is that of a reader that was not behind.
type trend struct {
	since      time.Time
	lag        time.Duration // 0 if it was not known
	notGaining bool
}

// with returns the trend after one more sample.
func (t trend) with(lag time.Duration, now time.Time) trend {
	isFirst := t.since.IsZero() || (t.lag == 0 && lag > 0)
	switch {
	case isFirst || lag < t.lag:
		return trend{since: now, lag: lag}
	case now.Sub(t.since) >= gainPeriod:
		return trend{since: now, lag: lag, notGaining: true}
	}
	return t
}
