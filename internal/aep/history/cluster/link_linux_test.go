package cluster

import (
	"errors"
	"fmt"
	"testing"
	"time"
)

// Covers R4404. Sending takes longer than a dead connection is kept.
func TestALargeRequestPassesASlowLink(t *testing.T) {
	t.Parallel()
	f := func(name string, bufferBytes, rate, kib int) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			_, linked, link := linkedConfig(t, bufferBytes)
			log := openRig(t, linked)
			n := startNode(t, log.Log)
			link.SetRate(rate)
			before := link.Taken()
			n.await(nil, n.enqueue("a1", kib))
			if sent := link.Taken() - before; link.Connections() != 1 || sent > 2*kib<<10 {
				t.Errorf("%d connections have carried %d bytes", link.Connections(), sent)
			}
			if got := log.CommitBytes(); got > int64(rate) {
				t.Errorf("the next commit may have %d bytes, more than a second of the link", got)
			}
			link.SetRate(0)
			n.expect("a1")
		})
	}
	f("one message waits in the kernel", 0, 100<<10, 480)
	f("several wait in a proxy", 16<<20, 800<<10, 4000)
}

// Covers R4403, R4404.
func TestANodeStartsFromASlowNATS(t *testing.T) {
	t.Parallel()
	direct, linked, link := linkedConfig(t, 0)
	writer := startNode(t, openRig(t, direct).Log)
	var want []string
	for i := range 20 {
		want = append(want, fmt.Sprint("a", i))
		writer.await(nil, writer.enqueue(want[i], 100))
	}
	const rate = 400 << 10
	link.SetRate(rate)
	log := openRig(t, linked)
	n := startNode(t, log.Log)
	if got := log.link.fetches.bytes(); link.Connections() != 1 || got > rate {
		t.Errorf("%d connections, and the next fetch may have %d bytes", link.Connections(), got)
	}
	link.SetRate(0)
	n.expect(want...)
}

// Covers R4403. NATS hands a frozen replica its share of the direct gets, so smaller fetches
// would only meet it more often.
func TestAFetchWithoutAnAnswerSaysNothingAboutTheLink(t *testing.T) {
	t.Parallel()
	direct, _, _ := linkedConfig(t, 0)
	r := openRig(t, direct)
	if _, err := r.conn.client().SubscribeSync("frozen"); err != nil {
		t.Fatal(err)
	}
	g := r.getter()
	g.gauge = new(gauge)
	g.api = func(request string) string {
		if request == "DIRECT.GET" {
			return "frozen"
		}
		return r.api(request)
	}
	messages, err := g.fetch(t.Context(), 1, maxFetchMessages, maxFetchBytes)
	if got := g.gauge.bytes(); len(messages) != 1 || got != firstTransferBytes {
		t.Errorf("fetch = %d messages, %v, and the next may have %d bytes", len(messages), err, got)
	}
}

// Covers R4404. The link's kernel still acknowledges the pings.
func TestASilentConnectionIsDropped(t *testing.T) {
	t.Parallel()
	_, linked, link := linkedConfig(t, 0)
	n := startNode(t, openRig(t, linked).Log)
	defer link.HoldAnswers()()
	release, _ := link.HoldRequests()
	defer release()
	n.await(nil, n.enqueue("a1", 8000)) // so that a write blocks
	n.expect("a1")
}

// Covers R863, R4405. The other node's heartbeats keep arriving.
func TestAConnectionThatOnlyReceivesIsDropped(t *testing.T) {
	t.Parallel()
	direct, linked, link := linkedConfig(t, 0)
	direct.Heartbeat, linked.Heartbeat = 100*time.Millisecond, 100*time.Millisecond
	openRig(t, direct)
	n := startNode(t, openRig(t, linked).Log)
	release, _ := link.HoldRequests()
	defer release()
	n.await(nil, n.enqueue("a1", 0))
	n.expect("a1")
}

// Covers R4404. Other traffic does not keep a request waiting whose answer never comes.
func TestARequestWithoutAnAnswerTimesOut(t *testing.T) {
	t.Parallel()
	direct, _, _ := linkedConfig(t, 0)
	direct.Heartbeat = 100 * time.Millisecond
	r := openRig(t, direct)
	r.follow(0)
	if _, err := r.conn.client().SubscribeSync("silent"); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := r.conn.client().awaitAnswer(t.Context(), requestTimeout)
	defer cancel()
	_, err := r.conn.client().RequestWithContext(ctx, "silent", nil)
	if !errors.Is(markUnavailable(err), ErrUnavailable) {
		t.Errorf("the request ended with %v", err)
	}
}
