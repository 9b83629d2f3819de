package chanlock

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// With a sync.Mutex, this test hangs.
func TestHoldersSleepOneAfterAnother(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const holders = 5
		var m Mutex
		var wg sync.WaitGroup
		start := time.Now()
		for range holders {
			wg.Go(func() {
				m.Lock()
				defer m.Unlock()
				time.Sleep(time.Hour)
			})
		}
		wg.Wait()
		if took := time.Since(start); took != holders*time.Hour {
			t.Errorf("%d holders of an hour each took %v", holders, took)
		}
	})
}

func TestUnlockOfAFreeMutexPanics(t *testing.T) {
	defer func() {
		if recover() == nil {
			t.Error("no panic")
		}
	}()
	new(Mutex).Unlock()
}
