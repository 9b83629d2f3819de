package store

import (
	"math"
	"time"

	"github.com/sluice-relay/sluice/engine/fanout"
	"github.com/sluice-relay/sluice/engine/stream"
	"github.com/sluice-relay/sluice/internal/aep/history"
)

// gainPeriod is how long a reader's lag may fail to shrink before the reader is reported as
// not gaining on the log.
const gainPeriod = 5 * time.Second

// Behind sums up the readers that catch up (R3140).
type Behind struct {
	Readers    int64
	NotGaining int64         // of those
	Lag        time.Duration // of the one that is furthest back
}

// Behind summarizes the readers on one loop that are catching up from a cursor. To tell whether
// they are getting closer to the newest event, it compares each sampled reader's lag with that
// reader's lag in earlier calls. The sum of all lags would not do, because it also grows when
// more readers reconnect. Loop only.
func (s *Store) Behind(w *Worker) (b Behind) {
	now := w.Loop().Now()
	newest := s.timeOf(s.Head())
	trends := make(map[*Reader]trend, len(w.trends))
	notGaining := 0
	readersPerSample := w.Set().SampleCursors(func(a fanout.Archive, reached *stream.Entry) {
		r := a.(*Reader)
		var lag time.Duration
		// With a narrow filter, filling one page can take longer than gainPeriod. So the
		// progress within an unfinished page counts too.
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

// trend tracks whether a reader's lag is shrinking. It has the lag at the start of the current
// gainPeriod, and whether the lag failed to shrink in the previous one. The zero value is for
// a reader that was not behind.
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
