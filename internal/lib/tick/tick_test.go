package tick

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

func TestWorkThatStartsApartSharesItsTicks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		start := time.Now()
		stop := make(chan struct{})
		calls := make(chan time.Time, 100)
		for _, interval := range []time.Duration{50 * time.Millisecond, 250 * time.Millisecond, time.Second} {
			time.Sleep(7 * time.Millisecond)
			go Every(interval, stop, func() { calls <- time.Now() })
		}
		time.Sleep(time.Second)
		close(stop)
		synctest.Wait()
		close(calls)

		count := len(calls)
		moments := map[time.Duration]bool{}
		for at := range calls {
			moments[at.Sub(start)] = true
		}
		if count != 25 || len(moments) != 20 {
			t.Errorf("%d calls at %d moments, want 25 at 20", count, len(moments))
		}
	})
}

func TestASlowStepDelaysOnlyTheTickThatItOverlaps(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		start := time.Now()
		stop := make(chan struct{})
		time.AfterFunc(5500*time.Millisecond, func() { close(stop) })
		var got []int64
		Every(time.Second, stop, func() {
			got = append(got, time.Since(start).Milliseconds())
			if len(got) == 1 {
				time.Sleep(2500 * time.Millisecond)
			}
		})
		if want := []int64{1000, 3500, 4000, 5000}; !slices.Equal(got, want) {
			t.Errorf("calls at %v ms, want %v", got, want)
		}
	})
}

func TestTheOriginIsAFullHourWithAMonotonicReading(t *testing.T) {
	isMonotonic := origin.String() != origin.Round(0).String()
	if !isMonotonic || !origin.Equal(origin.Truncate(time.Hour)) {
		t.Errorf("the origin is %v", origin)
	}
}
