package aepwsserver

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/engine/fanout"
	"github.com/sluice-relay/sluice/engine/simloop"
	"github.com/sluice-relay/sluice/internal/aepws/aepwsstore"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

const (
	// largeBytes of padding are small enough to be compressed, and large even then.
	largeBytes = 200_000
	// startBytes are room for a few replies and the start of a large event.
	startBytes = 3000
	crowdCount = 24
)

var everyOffer = []string{"none", offerBatches, offerAlone}

// padding returns text that depends on id, and that compresses to about half.
func padding(id string, size int) string {
	var seed [32]byte
	copy(seed[:], id)
	random := rand.NewChaCha8(seed)
	var text []byte
	for len(text) < size {
		text = fmt.Appendf(text, "%016x%016x, and so on, ", random.Uint64(), random.Uint64())
	}
	return string(text[:size])
}

func (w *wire) publishPadded(id string, size int) {
	w.tell(event(id, fmt.Sprintf(`,"padding":%q`, padding(id, size))))
	w.r.answered()
}

// delivered is what a subscriber learns from a delivery, without its padding.
type delivered struct {
	ID       string
	Delivery struct {
		Mode           string
		SubscriptionID string `json:"subscription_id"`
		Attempt        int
		Dropped        int
	}
	size       int // of the padding
	compressed bool
}

// largeReader is a subscriber that acknowledges nothing.
type largeReader struct {
	*inflatingWire
	id, mode string
	dropped  int // that it expects
}

// newLargeRig has two loops, and an event "first" with the number 1.
func newLargeRig(t *testing.T) (r *rig, publisher *wire) {
	r = newRig(t, rigConfig{loops: 2, token: "plain", deliver: true, compress: fanout.CompressOn, settings: func(s *Settings) {
		s.Heartbeat = 0
		s.SendQueueEvents = 1
		s.AckTimeout = time.Second
	}})
	for _, w := range r.workers {
		w.Compressor().AppendBlocks(nil, make([]byte, largeBytes)) // allocates its tables
	}
	publisher = r.openAs("publisher", "plain")
	publisher.publishPadded("first", 0)
	return r, publisher
}

// forgetEvents makes each reader read the stored events from the disk by itself.
func (r *rig) forgetEvents() {
	h := r.surface.hub
	h.tail.begin(h.tail.next() - 1)
	h.cache.maxBytes = 0
}

// openReader opens a session whose next subscription has the number n+1.
func (r *rig) openReader(n int, token, offer, mode string) *largeReader {
	w := &inflatingWire{wire: r.dial(n % 2), offer: offer}
	w.say(handshake(fmt.Sprintf("session_id=s%d&access_token=%s", len(r.wires), token), "Sec-WebSocket-Extensions: "+offer))
	for range n {
		w.tell(`{"type":"subscription.requested","payload":{"types":"memory.*"}}`)
	}
	w.read = len(w.Received())
	return &largeReader{inflatingWire: w, id: fmt.Sprint("sub_", n+1), mode: mode}
}

func (w *largeReader) subscribe(more string) {
	w.tell(fmt.Sprintf(`{"type":"subscription.requested","payload":{"types":"task.*","delivery_mode":%q%s}}`, w.mode, more))
}

// take reads all that the relay has for w, and checks each event's padding, mode and subscription.
func (w *largeReader) take() (all []delivered) {
	t := w.r.t
	t.Helper()
	w.Room(simloop.Unlimited)
	w.r.run()
	for w.read < len(w.Received()) {
		rest := w.Received()[w.read:]
		size, head := frameLen(rest)
		w.read += head + size
		text := rest[head : head+size]
		if rest[0]&0xf != relaytest.OpText {
			continue
		}
		compressed := rest[0]&0x40 != 0
		if compressed {
			text = w.inflate(text)
		}
		var e struct {
			delivered
			Type, Padding string
		}
		if err := json.Unmarshal(text, &e); err != nil {
			t.Fatalf("%s: %v in %.200q", w.id, err, text)
		}
		if e.Type != "task.progress" {
			continue
		}
		e.size = len(e.Padding)
		e.compressed = compressed
		if e.Padding != padding(e.ID, e.size) || e.Delivery.SubscriptionID != w.id || e.Delivery.Mode != w.mode {
			t.Errorf("%s, %s: got %+v with the padding %.20q", w.id, w.mode, e.delivered, e.Padding)
		}
		all = append(all, e.delivered)
	}
	return all
}

func (w *largeReader) wantIDs(want ...string) {
	w.r.t.Helper()
	var got []string
	for _, e := range w.take() {
		got = append(got, e.ID)
	}
	if !slices.Equal(got, want) {
		w.r.t.Errorf("%s, %s, %s: got %q, want %q", w.id, w.mode, w.offer, got, want)
	}
}

func heapBytes() int {
	runtime.GC()
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return int(m.HeapAlloc)
}

// largePath is one way in which a large event reaches a crowd.
type largePath struct {
	modes   []string
	attempt int
	prepare func(r *rig, publisher *wire, crowd []*largeReader)
	send    func(r *rig, publisher *wire, crowd []*largeReader)
}

func largePaths() map[string]largePath {
	all := []string{"best_effort", "at_least_once", "replayable"}
	subscribe := func(_ *rig, _ *wire, crowd []*largeReader) {
		for _, w := range crowd {
			w.subscribe("")
		}
	}
	publish := func(_ *rig, publisher *wire, _ []*largeReader) { publisher.publishPadded("large", largeBytes) }
	replay := func(_ *rig, _ *wire, crowd []*largeReader) {
		for _, w := range crowd {
			w.subscribe(`,"from_cursor":"first:1"`)
		}
	}
	// Each reader falls behind at another event, so each is told of another number of drops.
	stall := func(r *rig, publisher *wire, crowd []*largeReader) {
		for i, w := range crowd {
			w.subscribe("")
			w.Stall()
			w.dropped = len(crowd) - i
			publisher.publishPadded(fmt.Sprint("small", i), 0)
		}
		publisher.publishPadded("last", 0)
		publish(r, publisher, crowd)
		r.pass(stallTime + time.Second)
	}
	deliver := func(r *rig, publisher *wire, crowd []*largeReader) {
		subscribe(r, publisher, crowd)
		publish(r, publisher, crowd)
		for _, w := range crowd {
			w.wantIDs("large")
		}
	}
	resume := func(r *rig, _ *wire, _ []*largeReader) { r.run() }
	timeOut := func(r *rig, _ *wire, _ []*largeReader) { r.pass(3 * time.Second) }

	paths := map[string]largePath{
		"live":       {modes: all, prepare: subscribe, send: publish},
		"replay":     {modes: all, prepare: publish, send: replay},
		"drops":      {modes: all[:1], prepare: stall, send: resume},
		"redelivery": {modes: all[1:], attempt: 2, prepare: deliver, send: timeOut},
	}
	for _, name := range []string{"replay", "drops", "redelivery"} {
		path := paths[name]
		path.prepare = func(r *rig, publisher *wire, crowd []*largeReader) {
			paths[name].prepare(r, publisher, crowd)
			r.forgetEvents()
		}
		paths[name+" from disk"] = path
	}
	return paths
}

func TestSubscribersShareTheTextOfALargeEvent(t *testing.T) {
	for name, path := range largePaths() {
		for _, offer := range everyOffer {
			t.Run(name+", "+offer, func(t *testing.T) { path.check(t, offer) })
		}
	}
}

// check stalls a crowd inside the large event, weighs the heap, and then lets all read on.
func (p largePath) check(t *testing.T, offer string) {
	r, publisher := newLargeRig(t)
	var crowd []*largeReader
	for n := range crowdCount {
		crowd = append(crowd, r.openReader(n, "plain", offer, p.modes[n%len(p.modes)]))
	}
	p.prepare(r, publisher, crowd)

	before := heapBytes()
	for _, w := range crowd {
		w.Room(startBytes)
	}
	p.send(r, publisher, crowd)
	if held := heapBytes() - before; held > 6*largeBytes {
		t.Errorf("%d subscribers hold %d bytes for an event of %d", crowdCount, held, largeBytes)
	}

	for _, w := range crowd {
		if w.Short == 0 {
			t.Fatalf("%s has not stalled", w.id)
		}
		w.say(clientFrame(relaytest.OpPing, "")) // the pong must wait for the frame's end
		got := slices.DeleteFunc(w.take(), func(e delivered) bool { return e.size == 0 })
		if len(got) != 1 || got[0].size != largeBytes || got[0].Delivery.Attempt != p.attempt || got[0].Delivery.Dropped != w.dropped {
			t.Fatalf("%s: got %+v, want attempt %d and %d dropped", w.id, got, p.attempt, w.dropped)
		}
		if want := offer != "none" && p.attempt == 0; got[0].compressed != want {
			t.Fatalf("%s: compressed is %v, want %v", w.id, got[0].compressed, want)
		}
	}
}

// Covers B5.
func TestLargeAndSmallEventsSurviveShortWrites(t *testing.T) {
	r, publisher := newLargeRig(t)
	var crowd []*largeReader
	for n := range 12 {
		w := r.openReader(n%2, "plain", everyOffer[n%3], "at_least_once")
		w.subscribe("")
		crowd = append(crowd, w)
	}
	random := rand.New(rand.NewPCG(1, 2))
	var ids []string
	for range 4 {
		for i, w := range crowd[3:] {
			w.Room(random.IntN(10 << (2 * i)))
		}
		sizes := []int{10, 70_000, 70_000, 0, 65_000, 20, 65_536, 300_000, 30}
		for _, size := range sizes {
			id := fmt.Sprint("e", len(ids))
			ids = append(ids, id)
			publisher.OnData([]byte(text(event(id, fmt.Sprintf(`,"padding":%q`, padding(id, size))))))
		}
		r.arrived(len(sizes))
		r.answered()
	}
	for _, w := range crowd {
		w.wantIDs(ids...)
	}
}

// Covers B5.
func TestAGroupGetsALargeEventInAboutOneWriteEach(t *testing.T) {
	r, publisher := newLargeRig(t)
	var crowd []*largeReader
	for range 10 {
		w := r.openReader(0, "plain", everyOffer[0], "best_effort")
		w.subscribe("")
		w.Writes = 0
		crowd = append(crowd, w)
	}
	publisher.publishPadded("e", 70_000)
	writes := 0
	for _, w := range crowd {
		writes += w.Writes
		w.wantIDs("e")
	}
	if writes > len(crowd)+2 {
		t.Errorf("%d subscribers took %d writes", len(crowd), writes)
	}
}

func TestAnEventOverTheLimitIsNotCompressed(t *testing.T) {
	r, publisher := newLargeRig(t)
	w := r.openReader(0, "plain", offerBatches, "best_effort")
	w.subscribe("")
	publisher.publishPadded("large", maxCompressBytes)
	w.wantIDs("large")
	if w.compressed > 0 {
		t.Error("the event was compressed")
	}
}

func TestAPeerThatStallsInALargeEventTimesOut(t *testing.T) {
	r, publisher := newLargeRig(t)
	w := r.openReader(0, "plain", "none", "best_effort")
	w.subscribe("")
	w.Room(startBytes)
	publisher.publishPadded("large", largeBytes)
	r.pass(3 * DefaultSettings().WriteTimeout)
	if !w.Gone() {
		t.Error("the connection is still open")
	}
}

// Covers B65 and R3575.
func TestASharedTextReachesNoOtherFleetAndNobodyAfterAnErasure(t *testing.T) {
	for _, offer := range everyOffer {
		r, _ := newLargeRig(t)
		r.load(specs{"blue": spec("ann", "blue", "publish", "observe"), "red": spec("bob", "red", "publish", "observe")})
		r.openAs("a", "blue").publishPadded("blue", largeBytes)
		r.openAs("b", "red").publishPadded("red", largeBytes)
		r.forgetEvents()
		replay := func(token string, room int) *largeReader {
			w := r.openReader(0, token, offer, "replayable")
			w.Room(room)
			w.subscribe(`,"from_cursor":"first:1"`)
			return w
		}
		for _, fleet := range []string{"blue", "red"} {
			replay(fleet, startBytes) // keeps the text in use
			replay(fleet, simloop.Unlimited).wantIDs(fleet)
		}

		now := time.Now()
		r.surface.HideFleet("blue", now)
		r.run()
		replay("blue", simloop.Unlimited).wantIDs()
		if err := r.log.EraseFleet("blue", now); err != nil {
			t.Fatal(err)
		}
		replay("blue", simloop.Unlimited).wantIDs()
		replay("red", simloop.Unlimited).wantIDs("red")
	}
}

func TestAnotherEventWithTheSameNumberKeepsItsText(t *testing.T) {
	r := newFeedRig(t, feedConfig{before: 1})
	var pages [][]*entry
	for _, id := range []string{"one", "two"} {
		r.clock.Advance(time.Second)
		r.log.events[0] = aepwsstore.Stored{Seq: 1, StoredAt: r.clock.Now(), Event: r.stored(eventOf{id: id, size: largeBytes})}
		page, err := r.hub.page(0, 1)
		if err != nil || !strings.Contains(string(page[0].text), id) {
			t.Fatalf("%s was not read: %v", id, err)
		}
		pages = append(pages, page)
	}
	runtime.KeepAlive(pages)
}
