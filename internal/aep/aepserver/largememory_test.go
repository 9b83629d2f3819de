package aepserver_test

import (
	"bytes"
	"fmt"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/engine/simloop"
	"github.com/sluice-relay/sluice/internal/aep/entry"
	"github.com/sluice-relay/sluice/internal/testrig/aeptest"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

// largeBytes is more than a summary keeps of a question, and than a batch holds.
const largeBytes = 300 << 10

// largeEvents returns events that each have their own session, id, agent, source and run.
func largeEvents() (events []string) {
	types := strings.Fields(`session.started session.ended run.started run.finished run.failed tool.requested tool.completed
		attention.requested attention.requested attention.answered attention.routed progress.status message.agent.delta
		agent.heartbeat x.acme.tool.first x.acme.tool.second`)
	data := fmt.Sprintf(`{"tool":{"name":"Bash"},"prompt":"Go on?","title":"Work","gen_ai.request.model":"m",`+
		`"gen_ai.usage.input_tokens":1,"text":%q}`, strings.Repeat("x", largeBytes))
	for i, typ := range types {
		name := fmt.Sprint("large", i)
		e := relaytest.Event{
			Type: typ, ID: name, Session: name, Agent: name, Source: "urn:" + name, Run: name, Subject: name, Cause: name,
			Severity: "notice", Capture: "full", Data: data, Extra: fmt.Sprintf(`"size":"large","project":%q,"person":%[1]q`, name),
		}
		e.NoSeq = typ == "agent.heartbeat" || typ == "attention.routed"
		if typ == "agent.heartbeat" {
			e.Session = ""
			e.Run = ""
		}
		events = append(events, e.JSON())
	}
	return events
}

// subscribeInEveryWay opens each kind of subscriber. Half of them select only large events, so
// that no small one overwrites what they have kept.
func subscribeInEveryWay(r *aeptest.Rig) (wires []*aeptest.Wire) {
	for _, filter := range []string{`{}`, `{"size":"large"}`} {
		for _, query := range []string{"from=all", "cursor=start&delay=250ms", "cursor=start&compress=1", "from=all&capture=metadata&show_fleet=1"} {
			wires = append(wires, r.StartStream("blue", query+"&filter="+url.QueryEscape(filter), "Accept-Encoding: gzip\r\n"))
		}
		subscribe := func(id, members string) string {
			return fmt.Sprintf(`{"type":"subscribe","id":%q,"filter":%s,%s}`, id, filter, members)
		}
		compressed := r.Dial()
		options := relaytest.WSOptions{Headers: []string{"Sec-WebSocket-Extensions: permessage-deflate"}}
		compressed.Send(relaytest.HandshakeRequest("x", "/socket?access_token=t-blue", options))
		compressed.Say(aeptest.HelloText, subscribe("a", `"from":"all"`))
		wires = append(wires, compressed,
			r.JoinAs("blue", subscribe("a", `"from":"all"`)),
			r.JoinAs("blue", subscribe("a", `"cursor":"start"`)),
			r.JoinAs("plain", subscribe("a", `"from":"all","delay":"250ms"`), subscribe("b", `"capture":"metadata"`)),
		)
	}
	return append(wires, r.JoinAs("blue", `{"type":"watch","id":"w"}`), r.Ask("GET /sessions?watch=1", "Authorization: Bearer t-blue"))
}

// An event's attributes are substrings of its text. Whatever keeps one of them, or the event,
// outside the buffers and the live window fails this test.
func TestLargeEventsLeaveMemoryOnceTheyAreDisplaced(t *testing.T) {
	aeptest.WithEitherStore(t, func(t *testing.T, r *aeptest.Rig) {
		live := subscribeInEveryWay(r)
		slow := subscribeInEveryWay(r)
		for _, w := range slow {
			w.Stall()
		}
		events := largeEvents()
		half := len(events) / 2
		aeptest.WantParts(t, r.StartPost("blue", events[:half]...).Text(), " 202 ")
		socket := r.JoinAs("blue")
		socket.Say(events[half:]...)
		r.Settle()
		socket.WantFrames("no refusal")
		large := watchLargeEvents(r, len(events))

		for _, w := range slow {
			w.Room(simloop.Unlimited)
		}
		late := subscribeInEveryWay(r)
		for _, target := range []string{"/sessions", "/sessions?since=1h", "/sessions/events?session=large15"} {
			r.Ask("GET "+target, "Authorization: Bearer t-blue")
		}
		r.Elapse(2 * time.Second)
		for _, wires := range [][]*aeptest.Wire{live, slow, late} {
			for i, w := range wires {
				if got := w.Received(); !bytes.Contains(got, []byte("large15")) && len(got) < 2<<10 {
					t.Fatalf("subscriber %d got only %q", i, got)
				}
			}
		}

		displaceWithSmallEvents(r)
		large.WantCollected(t, "while the subscribers stay")
		r.Finish()
		large.WantCollected(t, "after they have left")
	})
}

func watchLargeEvents(r *aeptest.Rig, want int) *relaytest.Garbage {
	large := new(relaytest.Garbage)
	log := r.Config.Events
	for p := log.Oldest(); p < log.Next(); p++ {
		e, _ := log.At(p) // nothing leaves the log meanwhile
		if ev := entry.EventOf(e); ev != nil {
			large.Watch(fmt.Sprint(ev.ID(), " ", ev.Type()), ev.Text())
			want--
		}
	}
	if want != 0 {
		r.T.Fatalf("%d events are missing from the log", want)
	}
	return large
}

// displaceWithSmallEvents turns the live window over, and then empties the buffers, which would
// protect the sessions with open questions.
func displaceWithSmallEvents(r *aeptest.Rig) {
	capacity, _ := r.Config.Events.Capacity()
	var small []string
	for seq := range uint64(capacity) {
		small = append(small, relaytest.Event{Session: "small", Seq: seq}.JSON())
	}
	publisher := r.StartPost("blue", small...)
	r.Elapse(2 * time.Second)
	aeptest.WantParts(r.T, publisher.Text(), " 202 ")
	r.Hub.Find("blue").Buffers.TrimTo(0)
}
