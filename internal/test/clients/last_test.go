package clients

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/sluice-relay/sluice/internal/auth/signed"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

// store publishes events, and waits until the relay has them.
func (p *peer) store(events ...relaytest.Event) {
	for _, e := range events {
		p.say(e.JSON())
	}
	p.say(`{"type":"ping"}`)
	p.until(func(e event) bool { return e.Type == "pong" })
}

// numbered returns events of the session s, with the IDs e<seq>.
func numbered(seqs ...uint64) (events []relaytest.Event) {
	for _, seq := range seqs {
		events = append(events, relaytest.Event{ID: fmt.Sprint("e", seq), Session: "s", Seq: seq})
	}
	return events
}

// wantItems checks the next items. Each is written as its ID or gap:REASON, after FLEET/ if it
// has a fleet, and before + if it has a cursor.
func (d *driver) wantItems(want string) []item {
	d.t.Helper()
	items := d.next(len(strings.Fields(want)))
	var got []string
	for _, it := range items {
		text := it.Event.ID
		if it.Gap != "" {
			text = "gap:" + it.Gap
		}
		if it.Fleet != "" {
			text = it.Fleet + "/" + text
		}
		if it.Cursor != "" {
			text += "+"
		}
		got = append(got, text)
	}
	if !slices.Equal(got, strings.Fields(want)) {
		d.t.Fatalf("the items are %q, want %s", got, want)
	}
	return items
}

// Covers R4900.
func TestRecentEventsJoinLiveOnes(t *testing.T) {
	for name, settings := range map[string][]string{"history": nil, "memory": {"SLUICE_HISTORY=0"}} {
		t.Run(name, func(t *testing.T) {
			forEachClient(t, func(t *testing.T, team *team) {
				team.start(settings...)
				agent := team.connect(machine.people["alice"].AdapterToken)
				agent.store(numbered(0, 1, 2, 3)...)

				// The first page fails, and the stream waits until more has been published.
				var refusal sync.Once
				published := make(chan struct{})
				release := sync.OnceFunc(func() { close(published) })
				proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: team.plain})
				front := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
					isRefused := false
					if r.URL.Path == "/sessions/events" {
						refusal.Do(func() { isRefused = true })
					} else {
						<-published
					}
					if isRefused {
						w.WriteHeader(http.StatusServiceUnavailable)
						return
					}
					proxy.ServeHTTP(w, r)
				}))
				t.Cleanup(front.Close)
				t.Cleanup(release)

				bob := team.driver()
				bob.do("connect", object{"url": front.URL, "token": machine.people["bob"].Token})
				filter := object{"session": "s"}
				bob.do("follow", object{"filter": filter, "last": 3})
				cursor := bob.wantItems("e1 e2 e3+")[2].Cursor
				agent.store(numbered(3, 4)...) // as a publisher resends
				release()
				bob.wantItems("e4+")
				agent.store(numbered(5)...)
				bob.wantItems("e5+")

				bob.do("follow", object{"filter": object{"session": []string{"s"}}, "last": 10_000})
				bob.wantItems("e0 e1 e2 e3 e4 e5+")
				bob.do("follow", object{"filter": filter, "last": 1, "cursor": "start"})
				bob.wantItems("e0+ e1+")
				bob.do("follow", object{"filter": filter, "last": 1, "cursor": cursor})
				if id := bob.next(1)[0].Event.ID; id != "e3" && id != "e4" { // a new follow may get the resent one
					t.Errorf("the page's cursor leads to %s", id)
				}
				bob.do("close", nil)
			})
		})
	}
}

// Covers R4900.
func TestASessionWithoutRecentEventsIsFollowedFromItsFirst(t *testing.T) {
	forEachClient(t, func(t *testing.T, team *team) {
		team.start()
		agent := team.connect(machine.people["alice"].AdapterToken)
		var isStreaming atomic.Bool
		published := make(chan struct{})
		release := sync.OnceFunc(func() { close(published) })
		proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: team.plain})
		front := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path == "/stream" {
				isStreaming.Store(true)
				<-published
			}
			proxy.ServeHTTP(w, r)
		}))
		t.Cleanup(front.Close)
		t.Cleanup(release)

		bob := team.driver()
		bob.do("connect", object{"url": front.URL, "token": machine.people["bob"].Token})
		bob.do("follow", object{"filter": object{"session": "s"}, "last": 1})
		reading := bob.begin("next", object{"count": 2})
		poll.Until(t, "the reader asks for its stream", isStreaming.Load)
		agent.store(numbered(0, 1)...)
		release()
		if items := reading.items(); items[0].Event.ID != "e0" || items[1].Event.ID != "e1" {
			t.Errorf("the items are %+v", items)
		}
		bob.do("close", nil)
	})
}

// Covers R4900.
func TestRecentEventsKeepToTheFilterAndTheCeiling(t *testing.T) {
	forEachClient(t, func(t *testing.T, team *team) {
		team.start()
		events := numbered(0, 1, 2)
		events[0].Type = "run.started"
		events[1].Type = "attention.requested"
		events[1].Capture = "full"
		events[1].Data = `{"prompt":"secret"}`
		team.connect(machine.people["alice"].AdapterToken).store(events...)
		for ceiling, hasText := range map[string]bool{"full": true, "none": false} {
			reader := team.driver()
			reader.do("connect", object{"url": team.url, "token": team.sign(signed.Claims{Subject: "reader", Capture: ceiling})})
			reader.do("follow", object{"filter": object{"session": "s", "type": []string{"run.*", "attention.*"}}, "last": 2})
			if e := reader.wantItems("e0 e1+")[1].Event; strings.Contains(e.text, "secret") != hasText {
				t.Errorf("the ceiling %s gives %s", ceiling, e.text)
			}
		}
	})
}

// Covers R4900.
func TestRecentEventsOfOtherFleetsAreAGap(t *testing.T) {
	forEachClient(t, func(t *testing.T, team *team) {
		team.start()
		alice := machine.people["alice"].AdapterToken
		team.publishForged(alice, "first")
		reader := team.driver()
		reader.do("connect", object{"url": team.url, "token": machine.operator})
		options := object{"filter": object{"session": "s"}, "last": 5, "show_fleet": true}
		reader.do("follow", options)
		reader.wantItems(fleet + "/first+")

		team.publishForged(machine.operator, "twin")
		reader.do("follow", options)
		reader.wantItems("gap:other-fleets default/twin+")
		team.publishForged(machine.operator, "twin")
		team.publishForged(alice, "twin")
		reader.wantItems(fleet + "/twin+")

		reader.do("follow", object{"filter": object{"session": "s"}, "last": 5})
		reader.wantItems("gap:other-fleets twin+")
	})
}

// Covers R4981.
func TestAFollowWithAFleetYieldsNoOthersEvents(t *testing.T) {
	forEachClient(t, func(t *testing.T, team *team) {
		team.start()
		alice := machine.people["alice"].AdapterToken
		team.publishForged(machine.operator, "theirs")
		team.publishForged(alice, "recent")
		reader := team.driver()
		reader.do("connect", object{"url": team.url, "token": machine.operator})
		filter := object{"session": "s"}
		reader.do("follow", object{"filter": filter, "last": 5, "fleet": fleet, "show_fleet": true})
		cursor := reader.wantItems(fleet + "/recent+")[0].Cursor
		team.publishForged(machine.operator, "theirs-too")
		team.publishForged(alice, "live")
		reader.wantItems(fleet + "/live+")
		reader.do("follow", object{"filter": filter, "last": 5, "cursor": cursor, "fleet": "default", "show_fleet": true})
		reader.wantItems("default/theirs-too+")

		for _, options := range []object{{"filter": filter, "last": 5, "fleet": fleet}, {"fleet": fleet, "show_fleet": true}} {
			failure := reader.begin("follow", options).reply().Error
			if failure == nil { // it may fail at the first read instead
				reader.begin("next", nil).fails("usage")
			} else if failure.Kind != "usage" {
				t.Errorf("%v fails with %+v", options, *failure)
			}
		}
	})
}

// Covers R4981.
func TestNodeKeysPanesByFleetAndName(t *testing.T) {
	command := needing("node", "testdata/panes.mjs")(t)
	t.Parallel()
	team := newTeam(t, "node", nil)
	team.start()
	command = append(command, "http://"+team.plain, machine.operator, machine.people["alice"].AdapterToken, fleet)
	out, err := exec.CommandContext(t.Context(), command[0], command[1:]...).CombinedOutput()
	if err != nil || string(out) != "passed\n" {
		t.Fatalf("%v\n%s", err, out)
	}
}

// Covers R4900.
func TestAReplyHasItsTextIfLastReachesItsFirstPiece(t *testing.T) {
	forEachClient(t, func(t *testing.T, team *team) {
		team.start()
		alice := team.join("alice", nil)
		alice.openReply("s", "m")
		for _, piece := range []string{"a", "b", "c"} {
			alice.write("m", piece)
			alice.do("flush", nil)
		}
		team.wantText("s", "a b c")
		assembled := func(last, count int) reply {
			alice.do("follow", object{"filter": object{"session": "s"}, "last": last})
			var events []event
			for _, it := range alice.next(count) {
				events = append(events, it.Event)
			}
			replies := alice.assemble(events...)
			return replies[len(replies)-1]
		}
		if r := assembled(100, 3); r.Text != "abc" || r.Gap {
			t.Errorf("from the first piece: %+v", r)
		}
		if r := assembled(2, 2); r.Text != "" || !r.Gap {
			t.Errorf("from the second piece: %+v", r)
		}
		alice.do("end", object{"id": "m"})
		team.wantText("s", "a b c =abc")
		if r := assembled(2, 2); r.Text != "abc" || r.Gap {
			t.Errorf("after the end: %+v", r)
		}
	})
}

// An old Python cannot decode what the relay accepts (R80), and yields a gap for it.
func TestADeeplyNestedEventSpoilsNoOtherRecentOne(t *testing.T) {
	forEachClient(t, func(t *testing.T, team *team) {
		team.start()
		events := numbered(0, 1, 2)
		events[0].Data = `{"text":"]}\"["}`
		events[1].Data = `{"deep":` + strings.Repeat("[", 997) + strings.Repeat("]", 997) + "}"
		team.connect(machine.people["alice"].AdapterToken).store(events...)
		bob := team.join("bob", nil)
		bob.do("follow", object{"filter": object{"session": "s"}, "last": 3})
		bob.wantItems("e0")
		if it := bob.next(1)[0]; it.Event.ID != "e1" && it.Gap != "damaged" {
			t.Errorf("the nested event gives %.200v", it)
		}
		bob.wantItems("e2+")
	})
}

// Covers R4900.
func TestLastNeedsOneSessionAndACount(t *testing.T) {
	forEachClient(t, func(t *testing.T, team *team) {
		team.start()
		team.connect(machine.people["alice"].AdapterToken).store(numbered(0)...)
		bob := team.join("bob", nil)
		for _, options := range []object{
			{"last": 1},
			{"last": 1, "filter": object{"type": "run.*"}},
			{"last": 1, "filter": object{"session": []string{"s", "t"}}},
			{"last": -1, "filter": object{"session": "s"}},
			{"last": 10_001, "filter": object{"session": "s"}},
		} {
			failure := bob.begin("follow", options).reply().Error
			if failure == nil { // it may fail at the first read instead
				bob.begin("next", nil).fails("usage")
			} else if failure.Kind != "usage" {
				t.Errorf("%v fails with %+v", options, *failure)
			}
		}
		bob.do("follow", object{"last": 0, "cursor": "start"})
		bob.wantItems("e0+")
		bob.do("follow", object{"last": 1, "filter": object{"session": "s", "time": "now"}})
		bob.begin("next", nil).fails("refused/invalid-filter")
	})
}
