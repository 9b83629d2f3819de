package history_test

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/history/historytest"
)

// chat stores batches of events, which go to the sessions u0, u1, ... in turn.
func (n *node) chat(fleet string, batches, events, users int) {
	for b := range batches {
		var list []history.Record
		for i := b * events; i < (b+1)*events; i++ {
			user := fmt.Sprint("u", i%users)
			text := fmt.Appendf(nil, `{"aep":"0.1","id":"%d","type":"x.acme.chat.delta","time":"2026-01-01T00:00:00Z","source":"urn:acme","agent":"a","session":%q,"user":%[2]q,"seq":%[1]d}`, i, user)
			list = append(list, history.Record{Fleet: fleet, Session: user, Text: text})
		}
		n.store(list...)
	}
}

func (n *node) store(list ...history.Record) {
	n.call(func(done func(error)) error { return n.Submit(list, done) }).is(nil)
}

// user notes the batches of her session's events, and gaps in brackets.
type user struct {
	words
	name   string
	reader *history.Reader
}

func (u *user) Event(r *history.Record) bool {
	if r.Session == u.name {
		u.words = append(u.words, fmt.Sprint(r.After.Batch))
	}
	return true
}

func (n *node) user(from history.Cursor, number int) *user {
	u := &user{name: fmt.Sprint("u", number), reader: n.NewReader(from, nil)}
	filter, err := aep.ParseFilter(fmt.Appendf(nil, `{"user":%q}`, u.name))
	if err != nil {
		n.t.Fatal(err)
	}
	u.reader.OfKeys(filter.Candidates())
	return u
}

// catchUp has users read to the end, all at once, and returns how many jobs that took.
func (n *node) catchUp(fleet string, users ...*user) int {
	var jobs atomic.Int64
	var done sync.WaitGroup
	allWait := make(chan struct{})
	var schedule func(u *user)
	schedule = func(u *user) {
		done.Add(1)
		_ = u.reader.Schedule(fleet, func(ctx context.Context) {
			defer done.Done()
			<-allWait
			jobs.Add(1)
			if end, err := u.reader.Read(ctx, u); err != nil {
				n.t.Error(err)
			} else if !end {
				schedule(u)
			}
		})
	}
	for _, u := range users {
		schedule(u)
	}
	close(allWait)
	done.Wait()
	return int(jobs.Load())
}

// warm fills the cache with what follows a cursor.
func (n *node) warm(fleet string, from history.Cursor) {
	n.t.Helper()
	for range 5 {
		n.catchUp(fleet, n.user(from, 0))
	}
	if n.CacheStats().Bytes == 0 {
		n.t.Fatal("nothing is cached")
	}
}

func (n *node) wantRead(from history.Cursor, want string) {
	n.t.Helper()
	u := n.user(from, 0)
	n.catchUp("", u)
	if got := strings.Join(u.words, " "); got != want {
		n.t.Errorf("read %q, want %q", got, want)
	}
}

// Covers R3110 and R3113.
func TestManyReadersShareEachReadOfALargeBacklog(t *testing.T) {
	simulate(t, func(t *testing.T, log *historytest.Memory) {
		const users, batches, events, cacheBytes = 500, 100, 50, 1 << 20
		n := startWith(t, history.Config{Log: log, CacheBytes: cacheBytes})
		starts := []history.Cursor{n.Head(), history.Oldest, history.Since(time.Now())}
		n.chat("", batches, events, users)
		var readers []*user
		for i := range users {
			readers = append(readers, n.user(starts[i%len(starts)], i))
		}
		jobs := n.catchUp("", readers...)
		for _, u := range readers {
			if len(u.words) != batches*events/users {
				t.Fatalf("%s read %v", u.name, u.words)
			}
		}
		st := n.CacheStats()
		if st.BatchesRead > 15*batches || st.EventsTested > 15*batches*events || st.Bytes > cacheBytes || jobs > 12*users {
			t.Errorf("%d jobs and %+v", jobs, st)
		}
	})
}

// Covers R3110.
func TestLoneScanLoadsNothing(t *testing.T) {
	simulate(t, func(t *testing.T, log *historytest.Memory) {
		n := startWith(t, history.Config{Log: log, CacheBytes: 256 << 10})
		n.chat("", 200, 5, 5)
		n.read(history.Oldest)
		n.read(history.Oldest, "u0")
		if st := n.CacheStats(); st.BlocksLoaded != 0 || st.BatchesRead != 400 {
			t.Errorf("%+v", st)
		}
	})
}

// Covers R3110.
func TestGrowingTailIsParsedOnce(t *testing.T) {
	simulate(t, func(t *testing.T, log *historytest.Memory) {
		n := start(t, log)
		for range 10 {
			n.chat("", 1, 10, 10)
			n.warm("", history.Oldest)
		}
		if st := n.CacheStats(); st.EventsParsed != 100 {
			t.Errorf("%+v", st)
		}
	})
}

// Covers R3111.
func TestChangesOfTheLogReachTheCache(t *testing.T) {
	f := func(name, want string, change func(*node, *historytest.Memory)) {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T, log *historytest.Memory) {
				n := start(t, log)
				n.chat("", 1, 2, 2)
				from := n.Head()
				n.chat("", 3, 2, 2)
				n.warm("", from)
				n.wantRead(from, "2 3 4")
				change(n, log)
				n.wantRead(from, want)
				n.warm("", from)
				n.wantRead(from, want)
			})
		})
	}
	f("deletion", "6", func(n *node, _ *historytest.Memory) {
		n.store(history.Record{Kind: history.KindDelete, Session: "u0"})
		if n.CacheStats().Bytes != 0 {
			n.t.Error("the erased texts are still in memory")
		}
		n.chat("", 1, 2, 2)
	})
	f("trim", "[trimmed] 3 4", func(_ *node, log *historytest.Memory) {
		log.TrimTo(2)
		time.Sleep(10 * time.Millisecond)
	})
	f("trim at an append", "[trimmed] 3 4 5", func(n *node, log *historytest.Memory) {
		log.TrimTo(2)
		n.chat("", 1, 2, 2)
	})
	f("damage that a lookup meets", "2 [damaged] 4", func(n *node, log *historytest.Memory) {
		log.Damage(3)
		_ = n.EventsIn(n.t.Context(), 3, func(*history.Record) {})
	})
	f("damage in a block that stays in use", "2 [damaged] 4", func(n *node, log *historytest.Memory) {
		log.Damage(3)
		for range 66 {
			n.read(history.Oldest)
			time.Sleep(time.Second)
		}
	})
	f("restore", "[restored] 1 3", func(n *node, log *historytest.Memory) {
		log.Replace()
		time.Sleep(time.Second)
		n.chat("", 4, 1, 2)
	})
}

// stallingLog holds up the result of one read of batches.
type stallingLog struct {
	*historytest.Memory
	countdown atomic.Int64
	release   chan struct{}
}

func (l *stallingLog) Read(ctx context.Context, from, to uint64, maxBytes int) (history.Slice, error) {
	s, err := l.Memory.Read(ctx, from, to, maxBytes)
	if from <= to && l.countdown.Add(-1) == 0 {
		<-l.release
	}
	return s, err
}

// Covers R3110 and R3111.
func TestReadersWaitForOneLoadAndDeletionsDoNot(t *testing.T) {
	simulate(t, func(t *testing.T, memory *historytest.Memory) {
		log := &stallingLog{Memory: memory, release: make(chan struct{})}
		n := startWith(t, history.Config{Log: log, Readers: 8})
		n.chat("", 3, 2, 2)
		log.countdown.Store(4) // three direct reads, and then the load
		n.wantRead(history.Oldest, "1 2 3")
		n.wantRead(history.Oldest, "1 2 3")
		for range 5 {
			go n.wantRead(history.Oldest, "")
			synctest.Wait()
		}
		n.store(history.Record{Kind: history.KindDelete, Session: "u0"})
		close(log.release)
		synctest.Wait()
		if st := n.CacheStats(); st.BlocksLoaded != 1 || st.BatchesRead != 12 || st.EventsParsed != 3 {
			t.Errorf("%+v", st)
		}
	})
}

// Covers R3112.
func TestFleetThatHoldsMostLosesItsBlocks(t *testing.T) {
	simulate(t, func(t *testing.T, log *historytest.Memory) {
		n := startWith(t, history.Config{Log: log, CacheBytes: 256 << 10})
		n.chat("small", 4, 10, 10)
		n.warm("small", history.Oldest)
		from := n.Head()
		n.chat("large", 200, 10, 10)
		n.warm("large", from)

		before, u := n.CacheStats(), n.user(history.Oldest, 0)
		u.reader.StopAt(func(history.Cursor) bool { return true })
		_, err := u.reader.Read(t.Context(), u)
		if after := n.CacheStats(); err != nil || len(u.words) != 4 || after.BatchesRead != before.BatchesRead {
			t.Errorf("read %v, %v; %+v, then %+v", u.words, err, before, after)
		}
	})
}

// Covers R3112.
func TestCacheIsGivenBack(t *testing.T) {
	simulate(t, func(t *testing.T, log *historytest.Memory) {
		const cacheBytes = 256 << 10
		n := startWith(t, history.Config{Log: log, CacheBytes: cacheBytes})
		n.chat("", 100, 10, 10)
		holds := func(when string, least, most int64) {
			if got := n.CacheStats().Bytes; got < least || got > most {
				t.Errorf("%s it has %d bytes", when, got)
			}
		}
		n.warm("", history.Oldest)
		holds("in use", cacheBytes/2, cacheBytes)
		n.ShrinkCache()
		holds("in a shortage", 0, 0)
		n.warm("", history.Oldest)
		holds("soon after", 1, cacheBytes/4)
		time.Sleep(15 * time.Second)
		holds("when idle", 0, 0)
	})
}

// Covers R3110.
func TestBatchLargerThanTheCacheIsNotLoadedAgain(t *testing.T) {
	simulate(t, func(t *testing.T, log *historytest.Memory) {
		n := startWith(t, history.Config{Log: log, CacheBytes: 32 << 10})
		n.chat("", 1, 100, 100)
		for range 20 {
			n.wantRead(history.Oldest, "1")
		}
		if st := n.CacheStats(); st.BlocksLoaded != 1 || st.Bytes != 0 {
			t.Errorf("%+v", st)
		}
	})
}

// distantLog takes a while to say what retention has removed.
type distantLog struct {
	*historytest.Memory
	asked atomic.Int64
}

func (l *distantLog) Read(ctx context.Context, from, to uint64, maxBytes int) (history.Slice, error) {
	if from > to {
		l.asked.Add(1)
		time.Sleep(2 * time.Millisecond)
	}
	return l.Memory.Read(ctx, from, to, maxBytes)
}

// Covers R3111.
func TestReadersShareASlowAnswerAboutTrims(t *testing.T) {
	simulate(t, func(t *testing.T, memory *historytest.Memory) {
		log := &distantLog{Memory: memory}
		n := start(t, log)
		n.chat("", 1, 2, 2)
		n.warm("", history.Oldest)
		for range 40 {
			time.Sleep(time.Millisecond)
			n.chat("", 1, 2, 2)
			n.read(history.Oldest)
		}
		if asked := log.asked.Load(); asked > 10 {
			t.Errorf("the log was asked %d times", asked)
		}
	})
}

// Covers R3115.
func TestReadersThatArriveOneByOneStillShare(t *testing.T) {
	simulate(t, func(t *testing.T, log *historytest.Memory) {
		const users, batches, events = 160, 100, 16
		n := startWith(t, history.Config{Log: log, CacheBytes: 400 << 10})
		n.chat("", batches, events, users)
		var done sync.WaitGroup
		for i := range users {
			time.Sleep(50 * time.Millisecond)
			done.Go(func() {
				u, began := n.user(history.Oldest, i), time.Now()
				n.catchUp("", u)
				if took := time.Since(began); len(u.words) != batches*events/users || took > 5*time.Second {
					t.Errorf("%s read %v in %s", u.name, u.words, took)
				}
			})
		}
		done.Wait()
		if st := n.CacheStats(); st.BatchesRead > 40*batches {
			t.Errorf("%+v", st)
		}
	})
}
