package historystore

import (
	"testing"
	"testing/synctest"
	"time"
)

// defaultTimes is testConfig with the intervals of a real relay, for a synctest bubble.
func defaultTimes(t *testing.T) Config {
	cfg := testConfig(t)
	cfg.PollInterval, cfg.UpkeepInterval = 0, 0
	return cfg
}

// Covers R809.
func TestPollerWakesTheFollowerOnlyForOtherRelays(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cfg := defaultTimes(t)
		l, other := open(t, cfg), open(t, cfg)
		p := l.startPoller(t.Context())
		defer p.stop()
		p.next.Store(1)
		expect := func(when string, within time.Duration, want bool) {
			t.Helper()
			time.Sleep(within)
			synctest.Wait()
			if got := len(p.found) > 0; got != want {
				t.Fatalf("%s: wakes the follower = %v, want %v", when, got, want)
			}
			if want {
				<-p.found
				p.next.Store(state(t, l).Last + 1)
			}
		}
		for range 3 {
			expect("without a commit", 1013*time.Millisecond, false)
			wantErr(t, add(l, event("s", 100)), nil)
			expect("after its own commit", time.Second, false)
			wantErr(t, add(other, event("s", 100)), nil)
			expect("after another relay's commit", 50*time.Millisecond, true)
		}
		wantErr(t, other.db.Writer.Exec("UPDATE totals SET last = 1, shares = NULL"), nil)
		expect("after the log has gone back", 50*time.Millisecond, true)
	})
}

func TestIdleUpkeepSkipsItsRoundsUntilARowExpires(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cfg := defaultTimes(t)
		cfg.MaxAge = 30 * time.Second
		l := open(t, cfg)
		// Each full round overwrites the guard's mark.
		hasRoundWithin := func(d time.Duration) bool {
			const unread = 12345
			l.guard.mu.Lock()
			l.guard.mark = unread
			l.guard.mu.Unlock()
			time.Sleep(d)
			synctest.Wait()
			l.guard.mu.Lock()
			defer l.guard.mu.Unlock()
			return l.guard.mark != unread
		}
		wantErr(t, add(l, event("s", 100)), nil)
		if !hasRoundWithin(time.Second) {
			t.Fatal("no round follows a commit")
		}
		hasRoundWithin(9 * time.Second) // each read connection reports the commit
		if hasRoundWithin(10 * time.Second) {
			t.Fatal("an idle log runs a round")
		}
		l.wakeUpkeep()
		if !hasRoundWithin(0) {
			t.Fatal("no round follows a wake-up")
		}
		hasRoundWithin(11 * time.Second)
		if first := state(t, l).First; first != 2 {
			t.Fatalf("a second after its expiry, the first row is %d, want 2", first)
		}
	})
}
