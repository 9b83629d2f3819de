package clients

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/auth/signed"
	"github.com/sluice-relay/sluice/internal/testrig/nodetest"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
)

// forEachSocketReader runs a test for each client that can follow over a WebSocket. Its relay has started.
func forEachSocketReader(t *testing.T, test func(t *testing.T, team *team)) {
	forEachClient(t, func(t *testing.T, team *team) {
		if team.client != "node" && team.client != "bun" {
			t.Skip("only JavaScript follows over a WebSocket")
		}
		team.start()
		test(t, team)
	})
}

// socketReader returns a client that follows from the start through a proxy, with the token in the file "token".
func (m *team) socketReader(token string) (*driver, *nodetest.Proxy) {
	proxy := nodetest.StartProxy(m.t, m.plain)
	reader := m.driver()
	reader.do("connect", object{"url": strings.Replace(proxy.URL(), "ws", "http", 1), "token_from": m.write("token", token)})
	reader.do("follow", object{"transport": "websocket", "cursor": "start", "filter": object{"session": "s"}, "delay": 0})
	return reader, proxy
}

func wantSeqs(t *testing.T, items []item, first int) {
	t.Helper()
	for i, it := range items {
		if it.Event.Session != "s" || it.Event.Seq != int64(first+i) {
			t.Fatalf("in place of event %d: the gap %q, or %.200s", first+i, it.Gap, it.Event.text)
		}
	}
}

// R3406
func TestASocketReaderResumesWithinABatch(t *testing.T) {
	forEachSocketReader(t, func(t *testing.T, team *team) {
		team.fill("other", 1, 1000)
		team.fill("s", 10, 1000)
		reader, proxy := team.socketReader(machine.people["bob"].Token)
		proxy.CutAfter(5000)
		reading := reader.begin("next", object{"count": 10})
		reader.awaitProblem("unreachable")
		proxy.Release()
		items := reading.items()
		wantSeqs(t, items, 0)
		if targets := slices.Compact(proxy.Targets()); !slices.Equal(targets, []string{"/socket"}) {
			t.Errorf("the reader has asked for %q", targets)
		}

		team.stop()
		team.start()
		team.join("alice", nil).do("emit", object{"session": "s", "type": "session.ended", "shared": true})
		if it := reader.next(1)[0]; it.Event.Type != "session.ended" {
			t.Errorf("after a restart: the gap %q, or %.200s", it.Gap, it.Event.text)
		}

		reader.do("follow", object{"cursor": items[4].Cursor, "filter": object{"session": "s"}})
		if e := reader.next(1)[0].Event; e.Seq > 5 {
			t.Errorf("the cursor of event 4 leads to event %d", e.Seq)
		}
	})
}

// R3406
func TestASocketReaderOutlivesItsToken(t *testing.T) {
	forEachSocketReader(t, func(t *testing.T, team *team) {
		reader, proxy := team.socketReader("")
		team.write("token", team.sign(signed.Claims{Subject: "reader", Expires: time.Now().Add(2 * time.Second)}))
		reading := reader.begin("next", nil)
		proxy.Await(t, 1)
		team.write("token", team.sign(signed.Claims{Subject: "reader"}))
		proxy.Await(t, 2)
		team.fill("s", 1, 1000)
		wantSeqs(t, reading.items(), 0)
	})
}

// R3406
func TestASocketReaderGetsGapsFleetsAndRefusals(t *testing.T) {
	forEachSocketReader(t, func(t *testing.T, team *team) {
		team.publishForged(machine.people["alice"].AdapterToken, "e")
		reader := team.join("bob", nil)
		reader.do("follow", object{"transport": "websocket", "cursor": "nonsense"})
		if it := reader.next(1)[0]; it.Gap != "unreadable" || it.Cursor == "nonsense" {
			t.Errorf("a bad cursor gets %+v", it)
		}
		reader.do("follow", object{"transport": "websocket", "cursor": "start", "show_fleet": true})
		if it := reader.next(1)[0]; it.Fleet != fleet {
			t.Errorf("the fleet is %q", it.Fleet)
		}
		reader.do("follow", object{"transport": "websocket", "filter": object{"time": "now"}})
		reader.begin("next", nil).fails("refused/invalid-filter")
		reader.do("follow", object{"transport": "ws"})
		reader.begin("next", nil).fails("usage")

		for _, token := range []string{"wrong", machine.people["bob"].AdapterToken} {
			reader.do("connect", object{"url": team.url, "token": token})
			reader.do("follow", object{"transport": "websocket"})
			reader.begin("next", nil).fails("unauthorized")
		}
	})
}

// R3407
func TestASocketReaderWithAFullQueueClosesAndResumes(t *testing.T) {
	const count, size = 80, 100_000
	forEachSocketReader(t, func(t *testing.T, team *team) {
		team.fill("s", count, size)
		reader, proxy := team.socketReader(machine.people["bob"].Token)
		wantSeqs(t, reader.next(1), 0)
		poll.Until(t, "the reader closes its socket", proxy.Idle)
		wantSeqs(t, reader.next(count-1), 1)
	})
}
