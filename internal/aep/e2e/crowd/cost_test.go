package crowd

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/sluice-relay/sluice/engine/stream"
	"github.com/sluice-relay/sluice/internal/testrig/aeptest"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
	"github.com/sluice-relay/sluice/internal/testrig/slow"
)

const (
	missedEach  = 6
	batchEvents = 50
	// cachedEventBytes is about what the history's cache takes for one event of these tests.
	cachedEventBytes = 700
	// windowEvents is the size of every relay's live window.
	windowEvents = 1 << 16
)

// attributes are those by which the readers of a crowd may differ.
var attributes = []string{"team", "session"}

// absence says what happens to the relay while its readers are away.
type absence struct {
	name    string
	restart bool // it empties the live window
	// cacheShare is the size of the history's cache after the restart, as a multiple of the backlog.
	cacheShare float64
}

// absences may follow each other on one backlog, in this order.
var absences = []absence{
	{name: "no-restart"},
	{"large-cache", true, 2},
	{"small-cache", true, 1.0 / 3},
}

// backlog is a relay with the events that some readers have missed.
type backlog struct {
	*node
	storage storage
	by      string // the attribute that tells the readers apart
	readers int
	cursor  string // before the events
}

// crowd is readers whose connections are open, and who are about to subscribe.
type crowd struct {
	*node
	conns    []*aeptest.CursorClient
	requests [][]byte
}

func missedID(reader, seq int) string { return fmt.Sprintf("e%d-%d", reader, seq) }

// storeBacklog starts a relay whose window and cache have their usual sizes.
func storeBacklog(t testing.TB, s storage, by string, readers int) *backlog {
	n := startNode(t, s.open(), sizes{windowEvents: windowEvents})
	cursor := nodes{n}.post(n, "blue", []string{aeptest.Routine(0)})
	var stored uint64
	rnd := rand.New(rand.NewPCG(1, 1))
	for seq := range missedEach {
		for batch := range slices.Chunk(rnd.Perm(readers), batchEvents) {
			var texts []string
			for _, i := range batch {
				e := relaytest.Event{ID: missedID(i, seq), Session: fmt.Sprint("u", i), Seq: uint64(seq), Extra: fmt.Sprintf(`"team":"u%d"`, i)}
				if by != "session" { // few sessions are much quicker to store
					e.Session = fmt.Sprint("s", seq)
					e.Seq = stored
				}
				stored++
				texts = append(texts, e.JSON())
			}
			nodes{n}.post(n, "blue", texts)
		}
	}
	return &backlog{node: n, storage: s, by: by, readers: readers, cursor: cursor}
}

// connect opens the readers' connections after an absence.
func (b *backlog) connect(a absence) *crowd {
	if a.restart {
		b.stop()
		cacheBytes := a.cacheShare * float64(missedEach*b.readers*cachedEventBytes)
		b.node = startNode(b.T, b.storage.open(), sizes{windowEvents, int64(cacheBytes)})
	}
	c := &crowd{node: b.node}
	for i := range b.readers {
		// Every event has this agent, so only the other attribute's keys save work.
		filter := fmt.Sprintf(`{"agent":"probe",%q:"u%d"}`, b.by, i)
		conn, request := transports[i%len(transports)].dial(b.node, "blue", filter, "full", b.cursor)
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

// lookups returns how often the average reader has consulted a block's postings.
func (c *crowd) lookups() float64 {
	return float64(c.Journal.CacheStats().Lookups+c.Worker.Set().Stats().Lookups) / float64(len(c.conns))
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
	for _, by := range attributes {
		t.Run(by, func(t *testing.T) {
			missed := storeBacklog(t, newStorage(t), by, slow.Size(500, 5000))
			for _, a := range absences {
				c := missed.connect(a)
				c.comeBack()
				c.check()
				c.checkCounts(a)
			}
		})
	}
}

func (c *crowd) checkCounts(a absence) {
	const (
		most        = 25 // whatever the number of readers
		cacheBlocks = 32 // more than a cache of up to the usual size holds
	)
	work := c.work()
	c.T.Logf("%s: %.1f lookups/reader, %v", a.name, c.lookups(), work)
	for unit, times := range work {
		if times > most {
			c.T.Errorf("%s: want at most %d %s", a.name, most, unit)
		}
	}
	// A connection has up to two subscriptions.
	mostLookups := float64(2 * (missedEach*len(c.conns)/stream.BlockEntries + 1))
	if a.restart {
		mostLookups = cacheBlocks / a.cacheShare
	}
	if c.lookups() > mostLookups {
		c.T.Errorf("%s: want at most %.0f lookups/reader", a.name, mostLookups)
	}
	if work["tests/event"] < 1 || c.lookups() < 1 || a.restart != (work["reads/batch"] >= 1) {
		c.T.Errorf("%s: the readers took another path, or its work is not counted", a.name)
	}
}
