package transport

import (
	"io"
	"testing"
	"testing/synctest"
	"time"
)

func TestWatchdogCountsOnlyWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := NewWatchdog(time.Minute, func() {})
		w.Begin()
		w.End()
		w.SetLimit(time.Hour)
		time.Sleep(2 * time.Hour)
		w.Begin()
		time.Sleep(time.Hour - time.Second)
		if w.End() {
			t.Error("it has fired early")
		}
		w.Begin()
		w.SetLimit(time.Second)
		time.Sleep(2 * time.Second)
		if !w.End() {
			t.Error("it has not fired")
		}
	})
}

// A caller may be busy while the clock jumps, and read only afterwards.
func TestOnlyDataClearsTheDoubtAfterAJump(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, hasData := range []bool{false, true} {
			source, relay := io.Pipe()
			w := NewWatchdog(time.Minute, func() {})
			w.Doubt(3 * time.Second)
			time.Sleep(time.Hour)
			go func() { _, _ = io.Copy(io.Discard, w.Reader(source)) }()
			time.Sleep(2 * time.Second)
			if hasData {
				_, _ = relay.Write([]byte{1})
			}
			time.Sleep(10 * time.Second)
			if w.Fired() == hasData {
				t.Errorf("data: %v, fired: %v", hasData, w.Fired())
			}
			_ = relay.Close()
		}
	})
}

func TestADueReplyOnlyShortensAWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := func(dueAfter, want time.Duration) {
			t.Helper()
			fired := make(chan time.Time, 1)
			w := NewWatchdog(12*time.Second, func() { fired <- time.Now() })
			begun := time.Now()
			w.Begin()
			time.Sleep(dueAfter)
			w.Expect(time.Now(), 10*time.Second)
			if took := (<-fired).Sub(begun); took != want {
				t.Errorf("it fires after %v, want %v", took, want)
			}
		}
		f(time.Second, 11*time.Second)
		f(9*time.Second, 12*time.Second)
	})
}
