package hub

import (
	"fmt"
	"testing"
	"time"
)

// patience bounds a wait for what comes at once. It is used up only when a test
// fails.
const patience = time.Minute

// TestTargetLocksOneShard: looking for the target of a command waits for
// nobody but the shard of its session, so that its cost does not grow with their number.
// Covers R401 and W28.
func TestTargetLocksOneShard(t *testing.T) {
	f := new(Fleet)
	want, one, other := &Claimant{}, &Claimant{}, &Claimant{}
	for i := range 10_000 {
		f.Claims.Add(fmt.Sprint("s", i), other)
	}
	f.Claims.Add("target", want)
	f.Claims.Add("twice", one)
	f.Claims.Add("twice", other)
	for _, c := range []struct {
		session string
		target  *Claimant
		count   int
	}{{"target", want, 1}, {"twice", nil, 2}, {"nobody", nil, 0}} {
		mine := f.Claims.shard(c.session)
		for i := range f.Claims.shards {
			if sh := &f.Claims.shards[i]; sh != mine {
				sh.mu.Lock()
			}
		}
		found := make(chan bool, 1)
		go func() {
			target, count := f.Claims.Target(c.session)
			found <- target == c.target && count == c.count
		}()
		select {
		case ok := <-found:
			if !ok {
				t.Errorf("%s: not the right target", c.session)
			}
		case <-time.After(patience):
			t.Fatalf("%s: the search waits for other sessions", c.session)
		}
		for i := range f.Claims.shards {
			if sh := &f.Claims.shards[i]; sh != mine {
				sh.mu.Unlock()
			}
		}
	}
	if n := testing.AllocsPerRun(100, func() { f.Claims.Target("target") }); n != 0 {
		t.Errorf("%v allocations for a search", n)
	}
}
