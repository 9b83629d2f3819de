package clients

import (
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/auth/signed"
	"github.com/sluice-relay/sluice/internal/testrig/nodetest"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
)

// R2763
func TestAReaderGetsASessionThatBeganWhileItWasAway(t *testing.T) {
	forEachClient(t, func(t *testing.T, team *team) {
		team.start()
		proxy := nodetest.StartProxy(t, team.plain)
		alice, bob := team.join("alice", nil), team.driver()
		bob.do("connect", object{"token": invitation("bob", strings.Replace(proxy.URL(), "ws", "http", 1))})
		filter := object{"type": "session.*"}
		bob.do("follow", object{"cursor": "start", "filter": filter, "delay": 20})
		alice.emit("early", "session.started")
		alice.emit("early", "run.started")
		first := bob.next(1)[0]

		// The connection breaks within an event that spans many reads.
		label := strings.Repeat("€", 50_000)
		proxy.CutAfter(1000)
		reading := bob.begin("next", object{"count": 2})
		alice.do("emit", object{"session": "late", "type": "session.started", "data": object{"label": label}})
		alice.emit("late", "session.ended")
		alice.do("flush", nil)
		poll.Until(t, "the reader comes back", func() bool {
			proxy.Release()
			_, replied := reading.peek()
			return replied
		})
		late := reading.items()
		if late[0].Event.Session != "late" || decode[object](t, late[0].Event.Data)["label"] != label || late[1].Event.Type != "session.ended" {
			t.Fatalf("after the disconnect: %.300s, %s", late[0].Event.text, late[1].Event.text)
		}
		if targets := proxy.Targets(); len(targets) < 2 || !strings.Contains(targets[1], "delay=") {
			t.Errorf("the reader has asked for %q", targets)
		}

		for cursor, want := range map[string]item{first.Cursor: late[0], late[0].Cursor: late[1]} {
			bob.do("follow", object{"cursor": cursor, "filter": filter})
			if got := bob.next(1)[0]; got.Event.ID != want.Event.ID {
				t.Errorf("a saved cursor leads to %.200s, want %.200s", got.Event.text, want.Event.text)
			}
		}
		bob.do("follow", object{"filter": object{"time": "now"}})
		bob.begin("next", nil).fails("refused/invalid-filter")
	})
}

// A reader that starts now must keep the cursor of its opening, or it misses what comes
// before its second connection (R2763).
func TestAReaderResumesBeforeItsFirstEvent(t *testing.T) {
	forEachClient(t, func(t *testing.T, team *team) {
		team.start()
		proxy := nodetest.StartProxy(t, team.plain)
		alice, bob := team.join("alice", nil), team.driver()
		alice.emit("before", "session.started")
		alice.do("flush", nil)
		bob.do("connect", object{"token": invitation("bob", strings.Replace(proxy.URL(), "ws", "http", 1))})
		bob.do("follow", object{"delay": 0})
		reading := bob.begin("next", nil)
		// An agent's event has no cursor, and shows that the opening has arrived. It is only delivered live.
		poll.Until(t, "the reader is live", func() bool {
			alice.do("send", object{"event": object{"aep": "0.1", "id": "h", "type": "agent.heartbeat", "time": "t", "source": "urn:a", "agent": "a"}})
			_, replied := reading.peek()
			return replied
		})
		if it := reading.items()[0]; it.Event.ID != "h" || it.Cursor == "now" {
			t.Fatalf("the first item is %+v", it)
		}
		proxy.Drop(false)
		alice.emit("meanwhile", "session.started")
		alice.do("flush", nil)
		proxy.Release()
		if it := bob.next(1)[0]; it.Event.Session != "meanwhile" {
			t.Errorf("the next item is %+v", it)
		}

		reading = bob.begin("next", nil)
		bob.do("close", nil)
		if l := reading.reply(); l.Error != nil && l.Error.Kind != "usage" { // close may come first
			t.Errorf("close ends a reader with %+v", *l.Error)
		}
	})
}

// R2763
func TestAReaderGetsAGapForATrimmedCursor(t *testing.T) {
	forEachClient(t, func(t *testing.T, team *team) {
		team.start("SLUICE_HISTORY=1MiB")
		alice := team.join("alice", nil)
		alice.emit("s", "session.started")
		alice.do("follow", object{"cursor": "start"})
		cursor := alice.next(1)[0].Cursor
		alice.do("follow", object{"cursor": cursor})

		poll.Until(t, "the relay trims the cursor", func() bool {
			for range 4 {
				alice.do("emit", object{"session": "s", "type": "progress.status", "data": object{"message": noise(100_000)}})
				alice.do("flush", nil)
			}
			return team.cursorStatus(cursor) == "expired"
		})
		team.stop() // or the reader would be served from memory
		team.start("SLUICE_HISTORY=1MiB")
		items := alice.next(2)
		if items[0].Gap != "trimmed" || items[0].Cursor == "" || items[1].Event.Seq < 2 {
			t.Errorf("got the gap %q, and then %.200s", items[0].Gap, items[1].Event.text)
		}
	})
}

// A client that read ahead would take everything from the relay (R2763).
func TestAReaderReadsNoFasterThanItsCaller(t *testing.T) {
	const count, size = 400, 100_000 // more than the kernel's buffers hold
	forEachClient(t, func(t *testing.T, team *team) {
		team.start()
		team.fill("s", count, size)
		link := startCounter(t, team.plain)
		reader := team.driver()
		reader.do("connect", object{"url": link.url, "token": team.sign(signed.Claims{Subject: "reader"})})
		reader.do("follow", object{"cursor": "start"})
		reader.next(1)
		hasReadAhead := poll.Within(time.Second, func() bool { return link.received.Load() > count*size*3/4 })
		if hasReadAhead {
			t.Errorf("the client has taken %d bytes for one event", link.received.Load())
		}
		if items := reader.next(2); items[0].Event.Seq != 1 || items[1].Event.Seq != 2 {
			t.Errorf("it goes on with %d and %d", items[0].Event.Seq, items[1].Event.Seq)
		}
	})
}
