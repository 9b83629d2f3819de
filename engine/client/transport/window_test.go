package transport

import (
	"testing"
	"time"
)

// link is a bottleneck that takes a fixed time for each event, and a distance.
type link struct {
	eventBytes          int
	perEvent, roundTrip time.Duration
}

// simulate publishes an endless backlog. Of the second half of the time it returns the share
// for which the link was busy, and the longest wait of an event that was written.
func (l link) simulate(t *testing.T, w *Window[time.Time], now time.Time, duration time.Duration) (busy float64, wait time.Duration, end time.Time) {
	half, free, events := now.Add(duration/2), now, 0
	for end = now.Add(duration); now.Before(end); {
		for w.Expire(now); w.HasRoom(); {
			w.Add(l.eventBytes)
			if free.Before(now) {
				free = now
			}
			free = free.Add(l.perEvent)
			if w.NeedsPing() {
				w.Ping(now, free.Add(l.roundTrip))
			}
		}
		if len(w.Unconfirmed) == 0 || len(w.Unconfirmed) > MaxUnconfirmed || w.Unpinged() > 0 {
			t.Fatalf("%d batches, and %d events without a ping", len(w.Unconfirmed), w.Unpinged())
		}
		now = w.Unconfirmed[0].Data
		if f, _ := w.Confirm(w.Unconfirmed[0].Ping, now); now.After(half) {
			events += f.Events
			wait = max(wait, now.Sub(f.Sent))
		}
	}
	return float64(events) * l.perEvent.Seconds() / now.Sub(half).Seconds(), wait, now
}

// Covers R2422 and R4050.
func TestAWindowFillsItsLinkWithoutALongQueue(t *testing.T) {
	const ms = time.Millisecond
	f := func(name string, l link, duration, longestWait time.Duration) {
		t.Helper()
		w := NewWindow[time.Time](1)
		if busy, wait, _ := l.simulate(t, &w, time.Now(), duration); busy < 0.9 || wait > longestWait {
			t.Errorf("%s: busy for %.2f of the time, and an event waits %v", name, busy, wait)
		}
	}
	f("slow", link{500, 8 * ms, 100 * ms}, 20*time.Second, 2*time.Second)
	f("far", link{500, ms / 25, 150 * ms}, 4*time.Second, 2*time.Second)
	f("far, large events", link{1 << 20, 80 * ms, 150 * ms}, 4*time.Second, 2*time.Second)
	f("a slow commit", link{500, ms, 1500 * ms}, time.Minute, 4*time.Second)
	f("50 events a second", link{300, 20 * ms, ms}, 20*time.Second, 2500*ms)
	f("an event a second", link{300, time.Second, ms}, 2*time.Minute, 5*time.Second)
	f("an event in 10 s", link{300, 10 * time.Second, ms}, 20*time.Minute, 21*time.Second)
}

// Covers R4050.
func TestAWindowForgetsAFastPast(t *testing.T) {
	w := NewWindow[time.Time](1)
	_, _, now := link{500, time.Microsecond, time.Millisecond}.simulate(t, &w, time.Now(), 100*time.Millisecond)
	if w.Limit() < 1<<20 {
		t.Errorf("a fast link gets %d bytes", w.Limit())
	}
	w.Expire(now.Add(2 * time.Second))
	if w.Limit() != firstBytes {
		t.Errorf("an idle link gets %d bytes", w.Limit())
	}
}

func TestAPongConfirmsOnlyWhatCameBeforeItsPing(t *testing.T) {
	w, now := NewWindow[string](1), time.Now()
	w.Ping(now, "taken back")
	w.TakeUnconfirmed()
	w.Ping(now, "second")
	w.Ping(now, "third")
	for _, c := range []struct {
		ping int64
		want string
	}{{1, ""}, {4, ""}, {2, "second"}, {2, ""}, {3, "third"}} {
		if f, _ := w.Confirm(c.ping, now); f.Data != c.want {
			t.Errorf("pong %d confirms %q, want %q", c.ping, f.Data, c.want)
		}
	}
}
