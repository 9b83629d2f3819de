package device

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptrace"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluice-relay/sluice/internal/sync/device/devicestore"
)

const farTrip = 150 * time.Millisecond

// farRelay is a relay at the end of a long line, in simulated time.
type farRelay struct {
	rate        int           // bytes a second in each direction
	connections int           // concurrent requests that it takes; 0 for any number
	refusePush  int           // the number of a push that has too many events; 0 for none
	gapEvery    int           // it skips a number after so many events; 0 for never
	putEvery    time.Duration // it refuses a chunk that comes sooner after the last it took

	mu sync.Mutex
	// Guarded by mu.
	chunks        map[string][]byte
	events        []string
	free          [2]time.Time  // when each direction is idle
	queued        time.Duration // the longest wait for the line, after the first 600 kB
	carried       [2]int        // bytes
	running, most int           // requests
	pushes        int
	refused       int
	lastPut       time.Time
	pulledAt      int // events stored at the first pull that returned any
}

func (n *farRelay) carry(ctx context.Context, way, size int) error {
	n.mu.Lock()
	wait := max(time.Until(n.free[way]), 0)
	n.carried[way] += size
	if n.carried[way] > 600_000 {
		n.queued = max(n.queued, wait)
	}
	wait += time.Duration(size) * time.Second / time.Duration(n.rate)
	n.free[way] = time.Now().Add(wait)
	n.mu.Unlock()
	time.Sleep(wait + farTrip/2)
	return ctx.Err()
}

// RoundTrip implements http.RoundTripper.
func (n *farRelay) RoundTrip(req *http.Request) (*http.Response, error) {
	n.mu.Lock()
	resp := &http.Response{Header: http.Header{}, Body: http.NoBody, Request: req}
	if n.connections > 0 && n.running == n.connections {
		n.refused++
		n.mu.Unlock()
		resp.StatusCode, resp.Close = http.StatusTooManyRequests, true
		resp.Header.Set("Retry-After", "1")
		return resp, nil
	}
	if req.Method == http.MethodPut {
		if time.Since(n.lastPut) < n.putEvery {
			n.refused++
			n.mu.Unlock()
			resp.StatusCode = http.StatusServiceUnavailable
			resp.Header.Set("Retry-After", "60")
			return resp, nil
		}
		n.lastPut = time.Now()
	}
	n.running++
	n.most = max(n.most, n.running)
	n.mu.Unlock()
	defer func() {
		n.mu.Lock()
		defer n.mu.Unlock()
		n.running--
	}()
	trace := httptrace.ContextClientTrace(req.Context())
	near, _ := net.Pipe()
	trace.GotConn(httptrace.GotConnInfo{Conn: near})
	var body []byte
	if req.Body != nil {
		body, _ = io.ReadAll(req.Body)
	}
	if err := n.carry(req.Context(), 0, len(body)); err != nil {
		return nil, err
	}
	status, answer := n.answer(req, body)
	if err := n.carry(req.Context(), 1, len(answer)); err != nil {
		return nil, err
	}
	trace.GotFirstResponseByte()
	resp.StatusCode, resp.Body = status, io.NopCloser(strings.NewReader(answer))
	return resp, nil
}

func (n *farRelay) answer(req *http.Request, body []byte) (int, string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	chunk, there := n.chunks[req.URL.Path]
	switch route := req.Method + " " + req.URL.Path; {
	case route == "GET /v1/status":
		return http.StatusOK, fmt.Sprintf(`{"account":{"createdAt":"once","events":%d,"headSeq":%d}}`, len(n.events), n.seq(len(n.events)))
	case route == "POST /v1/events":
		n.pushes++
		if n.pushes == n.refusePush {
			return http.StatusRequestEntityTooLarge, `{"error":"too_many_events"}`
		}
		events := pushed(body)
		for _, e := range events {
			n.events = append(n.events, string(e))
		}
		return http.StatusOK, fmt.Sprintf(`{"accepted":%d}`, len(events))
	case route == "GET /v1/events":
		return http.StatusOK, n.page(req)
	case route == "GET /health":
		return http.StatusOK, fmt.Sprintf(`{"ok":true,"serverTime":%q}`, time.Now().Format(time.RFC3339))
	case req.Method == http.MethodPut:
		n.chunks[req.URL.Path] = body
	case !there:
		return http.StatusNotFound, ""
	case req.Method == http.MethodGet:
		return http.StatusOK, string(chunk)
	}
	return http.StatusOK, "{}"
}

// seq returns the number of the last of count events.
func (n *farRelay) seq(count int) int {
	if n.gapEvery == 0 {
		return count
	}
	return count + count/n.gapEvery
}

func (n *farRelay) page(req *http.Request) string {
	after, _ := strconv.Atoi(req.FormValue("after"))
	limit, _ := strconv.Atoi(req.FormValue("limit"))
	first := 0
	for first < len(n.events) && n.seq(first+1) <= after {
		first++
	}
	end := min(first+limit, len(n.events))
	if n.pulledAt == 0 {
		n.pulledAt = len(n.events)
	}
	return pageOf(strconv.Itoa(max(n.seq(end), after)), n.events[first:end]...)
}

// onFarLine has one device write, and returns the round trips that it takes to
// send everything, and another to receive it.
func onFarLine(t *testing.T, n *farRelay, write func(*testing.T, *Device)) (up, down int) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		n.chunks = map[string][]byte{}
		key, o := owner(t), Options{Transport: n, PushEvents: 10, PullEvents: 10}
		a, b := makeDevice(t, key, "a", o), makeDevice(t, key, "b", o)
		write(t, a)
		trips := func(d *Device) (int, RelayReport) {
			join(t, d, "http://relay.test")
			began := time.Now()
			report, err := d.Sync(t.Context(), SyncOptions{Blobs: true})
			if err != nil {
				t.Fatal(err)
			}
			return int(time.Since(began) / farTrip), report.Relays[0]
		}
		var sent, received RelayReport
		up, sent = trips(a)
		down, received = trips(b)
		all := int64(len(n.events))
		if sent.Pushed != all || sent.Pulled != all || received.Pulled != all || received.Rows != all {
			t.Errorf("%d events are stored: %+v, %+v", all, sent, received)
		}
		if here, there := len(chunkFiles(t, a)), len(chunkFiles(t, b)); here != there {
			t.Errorf("%d of %d chunks arrived", there, here)
		}
	})
	return up, down
}

func writeFiles(count, size int) func(*testing.T, *Device) {
	return func(t *testing.T, d *Device) {
		for range count {
			attach(t, d, bytes.Repeat([]byte{'x'}, size))
		}
	}
}

func writeRows(count int) func(*testing.T, *Device) {
	return func(t *testing.T, d *Device) {
		edits := make([]devicestore.Edit, count)
		for i := range edits {
			edits[i] = devicestore.Edit{Key: note(strconv.Itoa(i)), Data: []byte("{}")}
		}
		if _, err := d.Put(edits...); err != nil {
			t.Fatal(err)
		}
	}
}

// Covers R4270.
func TestFilesShareRoundTrips(t *testing.T) {
	n := &farRelay{rate: 12 << 20}
	if up, down := onFarLine(t, n, writeFiles(100, 4000)); up > 35 || down > 18 || n.most > maxTransfers {
		t.Errorf("%d round trips up and %d down, %d requests at once", up, down, n.most)
	}
}

// The line alone takes 9 round trips. Covers R4270.
func TestLargeFileFillsAFarLine(t *testing.T) {
	if up, down := onFarLine(t, &farRelay{rate: 12 << 20}, writeFiles(1, 64*chunk)); up > 26 || down > 20 {
		t.Errorf("%d round trips up and %d down", up, down)
	}
}

// Covers R4270.
func TestSlowLineGetsAShortQueue(t *testing.T) {
	n := &farRelay{rate: 60_000}
	onFarLine(t, n, writeFiles(40, 30_000))
	if n.queued > 2500*time.Millisecond {
		t.Errorf("a request waited %v for the line", n.queued)
	}
}

// Covers R4271.
func TestLimitOnConnectionsIsObeyed(t *testing.T) {
	for _, connections := range []int{1, 3} {
		n := &farRelay{rate: 12 << 20, connections: connections}
		onFarLine(t, n, writeFiles(40, 100))
		if n.refused > maxTransfers {
			t.Errorf("%d requests were refused at a limit of %d", n.refused, connections)
		}
	}
}

// A refusal must not cancel the one upload that the rate allows. Covers R4276.
func TestEachSyncUnderARateLimitMakesProgress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const files = 5
		n := &farRelay{rate: 12 << 20, putEvery: time.Minute, chunks: map[string][]byte{}}
		d := makeDevice(t, owner(t), "a", Options{Transport: n})
		writeFiles(files, 100)(t, d)
		join(t, d, "http://relay.test")
		var err error
		for range files {
			_, err = d.Sync(t.Context(), SyncOptions{})
			time.Sleep(n.putEvery)
		}
		if err != nil || len(n.chunks) != files {
			t.Errorf("%d of %d files arrived: %v", len(n.chunks), files, err)
		}
	})
}

// With fewer chunks in transit, each lost packet leaves the line idle. Covers R4270.
func TestPhonesLineKeepsSeveralChunksInTransit(t *testing.T) {
	w := &window{bytes: 4 * chunk, used: 4 * chunk, transfers: firstTransfers, roundTrip: 120 * time.Millisecond}
	w.resize(chunk, 1800*time.Millisecond) // four chunks at 5 Mbit/s
	if w.bytes < 4*chunk {
		t.Errorf("the window shrank to %d bytes", w.bytes)
	}
}

// Covers R4272, R4273, R4274.
func TestBatchesShareRoundTrips(t *testing.T) {
	n := &farRelay{rate: 12 << 20}
	if up, down := onFarLine(t, n, writeRows(400)); up > 25 || down > 16 {
		t.Errorf("%d round trips up and %d down for 40 batches", up, down)
	}
	if n.pulledAt == len(n.events) {
		t.Error("the pull began after the last push")
	}
}

// Covers R4274.
func TestWrongGuessOfACursorLosesNothing(t *testing.T) {
	for _, every := range []int{1, 35} {
		onFarLine(t, &farRelay{rate: 12 << 20, gapEvery: every}, writeRows(100))
	}
}

// Covers R4273.
func TestRetractionWaitsForEarlierPushes(t *testing.T) {
	s := &pushing{inFlight: []*pushRequest{{}}, depth: maxBatches}
	retraction := devicestore.Pending{Key: devicestore.Key{Table: devicestore.RetractionTable}}
	if s.start(t.Context(), &pushRequest{r: &remote{peer: &peer{}}, events: []devicestore.Pending{retraction}}) {
		t.Error("it may overtake the rows")
	}
}

// The failure of one push among several leaves no event behind. Covers R4273.
func TestPushesInTransitSurviveARefusal(t *testing.T) {
	onFarLine(t, &farRelay{rate: 12 << 20, refusePush: 4}, writeRows(100))
}
