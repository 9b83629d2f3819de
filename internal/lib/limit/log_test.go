package limit

import (
	"testing"
	"time"
)

func TestLog(t *testing.T) {
	f := func(l *Log, count int, interval time.Duration) {
		t.Helper()
		start := time.Now()
		for i := range count + 2 {
			if skipped, ok := l.Allow(start); ok != (i < count) || skipped != 0 {
				t.Errorf("line %d of %d: allowed %v, %d skipped", i, count, ok, skipped)
			}
		}
		if _, ok := l.Allow(start.Add(interval - 1)); ok {
			t.Errorf("a line is allowed before %v have passed", interval)
		}
		if skipped, ok := l.Allow(start.Add(interval)); !ok || skipped != 3 {
			t.Errorf("after %v: allowed %v, %d skipped, want 3", interval, ok, skipped)
		}
	}
	f(&Log{}, 20, time.Second)
	f(&Log{Count: 1, Interval: time.Minute}, 1, time.Minute)
}
