package crowd

import (
	"bytes"
	"fmt"
	"math/bits"
	"math/rand/v2"
	"runtime"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/test/aeptest"
	"github.com/sluice-relay/sluice/internal/test/relaytest"
	"github.com/sluice-relay/sluice/internal/test/slow"
)

const (
	missedEach  = 6
	batchEvents = 50
	// cachedEventBytes is about what the history's cache takes for one event of these tests.
	cachedEventBytes = 700
)

// absence says what readers who all differ have missed, and where the relay has that.
type absence struct {
	name    string
	by      string // the attribute that tells the readers apart
	restart bool   // they read the history, and not the live window
	// cacheShare is the size of the history's cache, as a multiple of what they have missed.
	cacheShare float64
}

var absences = []absence{
	{"window/team", "team", false, 2},
	{"window/session", "session", false, 2},
	{"history/team", "team", true, 2},
	{"history/session", "session", true, 2},
	{"small-cache/team", "team", true, 1.0 / 3},
	{"small-cache/session", "session", true, 1.0 / 3},
}

// crowd is readers whose connections are open, and who are about to subscribe.
type crowd struct {
	*node
	conns    []*aeptest.CursorClient
	requests [][]byte
}

func missedID(reader, seq int) string { return fmt.Sprintf("e%d-%d", reader, seq) }

// prepare stores what the readers miss, and connects them.
func (a absence) prepare(t testing.TB, s storage, readers int) *crowd {
	events := missedEach * readers
	size := sizes{1 << bits.Len(uint(events)), int64(a.cacheShare * float64(events*cachedEventBytes))}
	n := startNode(t, s.open(), size)
	cursor := nodes{n}.post(n, "blue", []string{aeptest.Routine(0)})
	var stored uint64
	rnd := rand.New(rand.NewPCG(1, 1))
	for seq := range missedEach {
		for batch := range slices.Chunk(rnd.Perm(readers), batchEvents) {
			var texts []string
			for _, i := range batch {
				e := relaytest.Event{ID: missedID(i, seq), Session: fmt.Sprint("u", i), Seq: uint64(seq), Extra: fmt.Sprintf(`"team":"u%d"`, i)}
				if a.by != "session" { // few sessions are much quicker to store
					e.Session = fmt.Sprint("s", seq)
					e.Seq = stored
				}
				stored++
				texts = append(texts, e.JSON())
			}
			nodes{n}.post(n, "blue", texts)
		}
	}
	if a.restart {
		n.stop()
		n = startNode(t, s.open(), size)
	}
	c := &crowd{node: n}
	for i := range readers {
		// Every event has this agent, so only the other attribute's keys save work.
		filter := fmt.Sprintf(`{"agent":"probe",%q:"u%d"}`, a.by, i)
		conn, request := transports[i%len(transports)].dial(n, "blue", filter, "full", cursor)
		c.conns = append(c.conns, conn)
		c.requests = append(c.requests, request)
	}
	return c
}

// comeBack subscribes all readers at once, and waits until they are live.
func (c *crowd) comeBack() {
	for i, conn := range c.conns {
		conn.OnData(c.requests[i])
	}
	for i, conn := range c.conns { // cheaper to wait for than allLive
		last := []byte(missedID(i, missedEach-1))
		nodes{c.node}.await("a reader's last event", func() bool { return bytes.Contains(conn.Received(), last) })
	}
	nodes{c.node}.await("the readers to be live", c.allLive)
}

// check wants each reader to have exactly its own events.
func (c *crowd) check() {
	for i, conn := range c.conns {
		var got, want []string
		for seq := range missedEach {
			want = append(want, missedID(i, seq))
		}
		for _, it := range conn.Items() {
			if it.IsEvent() || it.Type == "gap" {
				got = append(got, it.ID+it.Reason)
			}
		}
		if !slices.Equal(got, want) {
			c.T.Fatalf("got %v, want %v", got, want)
		}
	}
}

// work returns how often the relay has done each kind of work, for each thing that was missed.
// If each reader works alone, that is about the number of readers.
func (c *crowd) work() map[string]float64 {
	events := float64(missedEach * len(c.conns))
	cache := c.Journal.CacheStats()
	return map[string]float64{
		"tests/event":  float64(cache.EventsTested+c.Worker.Set().Stats().Tested) / events,
		"parses/event": float64(cache.EventsParsed) / events,
		"reads/batch":  float64(cache.BatchesRead) / (events / batchEvents),
		"pages/event":  float64(c.Store.Traffic().PagesRead) / events,
	}
}

// Covers R833.
func TestWorkIsNotReadersTimesEvents(t *testing.T) {
	t.Parallel()
	checkWork(t, func(t *testing.T) storage { return newFile(t, 1<<30) })
}

// Covers R833.
func TestClusterWorkIsNotReadersTimesEvents(t *testing.T) {
	t.Parallel()
	checkWork(t, func(t *testing.T) storage { return newStream(t) })
}

func checkWork(t *testing.T, newStorage func(*testing.T) storage) {
	const most = 25 // whatever the number of readers
	for _, a := range absences {
		t.Run(a.name, func(t *testing.T) {
			c := a.prepare(t, newStorage(t), slow.Size(500, 5000))
			c.comeBack()
			c.check()
			work := c.work()
			for unit, times := range work {
				t.Logf("%.1f %s", times, unit)
				if times > most {
					t.Errorf("want at most %d %s", most, unit)
				}
			}
			if work["tests/event"] < 1 || a.restart != (work["reads/batch"] >= 1) {
				t.Error("the readers took another path, or its work is not counted")
			}
		})
	}
}

// BenchmarkReturn measures the process's CPU time from the subscriptions until the last reader is
// live. Ten times the readers have missed ten times the events, and get ten times the cache.
// Each of them should cost at most 1.5 times as much. Run it with -benchtime 1x.
func BenchmarkReturn(b *testing.B) {
	for _, a := range absences {
		for _, readers := range []int{slow.Size(1000, 10_000), slow.Size(10_000, 100_000)} {
			b.Run(fmt.Sprint(a.name, "/readers=", readers), func(b *testing.B) { benchmarkReturn(b, a, readers) })
		}
	}
}

func benchmarkReturn(b *testing.B, a absence, readers int) {
	var used time.Duration
	b.StopTimer()
	for range b.N {
		c := a.prepare(b, newFile(b, 16<<30), readers)
		runtime.GC()
		before := cpuTime(b)
		b.StartTimer()
		c.comeBack()
		b.StopTimer()
		used += cpuTime(b) - before
		c.check()
		for unit, times := range c.work() {
			b.ReportMetric(times, unit)
		}
		c.stop()
	}
	b.ReportMetric(float64(used.Microseconds())/float64(b.N*readers), "cpu-us/reader")
}

func cpuTime(t testing.TB) time.Duration {
	var usage syscall.Rusage
	must(t, syscall.Getrusage(syscall.RUSAGE_SELF, &usage))
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}
