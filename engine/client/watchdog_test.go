package client

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestHowLongSilenceIsTolerated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := func(w *watchdog, heartbeat string, want time.Duration) {
			t.Helper()
			w.reading = time.Now()
			w.awaitSilence(t.Context(), patienceFor(heartbeat, socketSilence), nil)
			if got := time.Since(w.reading); got != want+lastChance {
				t.Errorf("it waits %v, want %v", got, want+lastChance)
			}
		}
		f(&watchdog{}, "", time.Minute)
		f(&watchdog{}, "5000", 12500*time.Millisecond)
		f(&watchdog{jumped: time.Now()}, "", 3*time.Second)
		for doublings, seconds := range []time.Duration{10, 20, 40, 60, 60} {
			f(&watchdog{pinged: time.Now(), doublings: doublings}, "5000", seconds*time.Second)
		}
	})
}

func FuzzANamedWaitIsBounded(f *testing.F) {
	for _, text := range []string{"2", "-1", "99999999999999999999", "Fri, 31 Dec 9999 23:59:59 GMT", "Thu, 01 Jan 1970 00:00:00 GMT"} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		if wait := retryAfter(text); wait < 0 || wait > longestNamedWait*3/2 {
			t.Errorf("%q means %v", text, wait)
		}
	})
}
