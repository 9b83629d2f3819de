package client

import (
	"io"
	"testing"
	"testing/synctest"
	"time"
)

// A caller may be busy while the clock jumps, and read only afterwards.
func TestOnlyDataClearsTheDoubtAfterAJump(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		source, relay := io.Pipe()
		defer relay.Close()
		w := &watchdog{source: source}
		leftInARead := func() time.Duration {
			time.Sleep(time.Second)
			go func() { _, _ = w.Read(make([]byte, 1)) }()
			synctest.Wait()
			return w.timeLeft(time.Minute)
		}
		w.set(&w.jumped, time.Now())
		if left := leftInARead(); left != probePatience {
			t.Errorf("before any data, the relay has %v, want %v", left, probePatience)
		}
		_, _ = relay.Write([]byte{1})
		if left := leftInARead(); left != time.Minute {
			t.Errorf("after data, the relay has %v, want a minute", left)
		}
	})
}
