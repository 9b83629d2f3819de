package aepserver

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/aep/history/historytest"
	"github.com/sluice-relay/sluice/internal/aep/hub"
	"github.com/sluice-relay/sluice/internal/test/relaytest"
)

const ruleGateEvents, ruleSpareEvents, ruleOthersSeconds = 64, 16, 60 // R1801, R1802

const ruleAloneEvents, ruleTurnEvents = 2048, 32 // R2710

// burst returns n events of a session.
func burst(session string, n int) (events []string) {
	for seq := range n {
		events = append(events, ofSession(session, typed(seq, "progress.status", "")))
	}
	return events
}

// withTwoPublishers runs a test after red and blue have each published. It gets a reader of all fleets.
func withTwoPublishers(t *testing.T, test func(*testing.T, *rig, *historytest.Memory, *wire)) {
	withHistory(t, func(t *testing.T, r *rig, log *historytest.Memory) {
		r.startPost("red", startOf("a", "earlier")).wantSoon(" 202 ")
		r.startPost("blue", startOf("a", "earlier")).wantSoon(" 202 ")
		test(t, r, log, r.joinAs("plain", `{"type":"subscribe"}`))
	})
}

// placeOf returns how many of the frames come before the first of a session.
func placeOf(frames []string, session string) int {
	return slices.IndexFunc(frames, func(f string) bool { return strings.Contains(f, fmt.Sprintf(`"session":%q`, session)) })
}

func wantWhole(t *testing.T, frames []string, session string, n int) {
	t.Helper()
	own := slices.DeleteFunc(slices.Clone(frames), func(f string) bool { return placeOf([]string{f}, session) < 0 })
	if !slices.Equal(own, burst(session, n)) {
		t.Errorf("%s has %d of %d events, or they are out of order", session, len(own), n)
	}
}

func (r *rig) wantHeldForEvents(want ...string) {
	r.t.Helper()
	var got []string
	for _, h := range r.Hub.Holds() {
		if h.For == hub.HeldForEvents {
			got = append(got, h.Fleet)
		}
	}
	if !slices.Equal(got, want) {
		r.t.Errorf("the fleets %q were held, want %q", got, want)
	}
}

// Covers R1800, R1801.
func TestAFloodKeepsFewEventsAheadOfAnotherFleet(t *testing.T) {
	withTwoPublishers(t, func(t *testing.T, r *rig, log *historytest.Memory, reader *wire) {
		flood, release := r.joinAs("blue"), log.Hold()
		flood.say(append(burst("flood", 300), `{"type":"ping"}`)...)
		question := r.startPost("red", startOf("a", "other"))
		flood.wantSilence()
		release()
		question.wantSoon(" 202 ")
		wantInOrder(t, flood.answers(), "pong")
		frames := reader.frames()
		wantWhole(t, frames, "flood", 300)
		if ahead := placeOf(frames, "other"); ahead != ruleGateEvents {
			t.Errorf("%d events were ahead of the other fleet's", ahead)
		}
		r.wantHeldForEvents("blue")
	})
}

// Covers R1801.
func TestAFleetHasOneLargeRequestAtATime(t *testing.T) {
	withTwoPublishers(t, func(t *testing.T, r *rig, log *historytest.Memory, reader *wire) {
		release := log.Hold()
		posts := []*wire{
			r.startPost("blue", burst("a", 200)...), r.startPost("blue", burst("b", 200)...),
			r.startPost("blue", burst("c", 200)...), r.startPost("red", startOf("a", "other")),
		}
		posts[1].Reset() // its events are stored all the same (R79)
		release()
		posts[2].wantSoon(" 202 ")
		frames := reader.frames()
		got := []int{placeOf(frames, "a"), placeOf(frames, "other"), placeOf(frames, "b"), placeOf(frames, "c")}
		if !slices.Equal(got, []int{0, 200, 201, 401}) {
			t.Errorf("the requests begin at %v", got)
		}
	})
}

// Covers R1804.
func TestAFloodGetsTwiceTheRoom(t *testing.T) {
	withTwoPublishers(t, func(t *testing.T, r *rig, log *historytest.Memory, reader *wire) {
		flood := r.joinAs("blue")
		flood.say(burst("before", 300)...)
		r.settle()
		reader.frames()
		release := log.Hold()
		flood.say(burst("flood", 300)...)
		question := r.startPost("red", startOf("a", "other"))
		release()
		question.wantSoon(" 202 ")
		if ahead := placeOf(reader.frames(), "other"); ahead != 2*ruleGateEvents {
			t.Errorf("%d events were ahead of the other fleet's", ahead)
		}
	})
}

// Covers R1801.
func TestEventsCountUntilTheLoopHasMatchedThem(t *testing.T) {
	r := newRightsRig(t)
	wantInOrder(t, r.answerToPost("red", startOf("a", "earlier")), " 202 ")
	reader, flood := r.joinAs("plain", `{"type":"subscribe"}`), r.joinAs("blue")
	var input string
	for _, text := range burst("flood", 300) {
		input += clientFrame(relaytest.OpText, text)
	}
	before := r.Config.Events.Next()
	flood.OnData([]byte(input))
	if admitted := r.Config.Events.Next() - before; admitted != ruleGateEvents {
		t.Errorf("%d events were admitted before the loop's next turn", admitted)
	}
	r.run()
	wantWhole(t, reader.frames(), "flood", 300)
}

// Covers R1801.
func TestAFleetThatPublishesAloneGetsMoreRoom(t *testing.T) {
	withTwoPublishers(t, func(t *testing.T, r *rig, log *historytest.Memory, reader *wire) {
		for range ruleOthersSeconds {
			r.surface.Tick()
		}
		release := log.Hold()
		r.joinAs("red").say(burst("flood", 300)...)
		release()
		r.settle()
		wantWhole(t, reader.frames(), "flood", 300)
		r.wantHeldForEvents()
	})
}

// withBusySockets has sockets of one fleet send more than its gate admits, while the log takes
// nothing. It calls meanwhile, and returns what a reader gets in the end.
func withBusySockets(t *testing.T, r *rig, log *historytest.Memory, meanwhile func()) []string {
	const sockets, events = 8, 400
	reader, release := r.joinAs("plain", `{"type":"subscribe"}`), log.Hold()
	for i := range sockets {
		r.joinAs("blue").say(burst(fmt.Sprint("busy", i), events)...)
	}
	meanwhile()
	release()
	r.settle()
	frames := reader.frames()
	for i := range sockets {
		wantWhole(t, frames, fmt.Sprint("busy", i), events)
	}
	return frames
}

// Covers R1802, R2710.
func TestAQuestionPassesTheBacklogOfAFleetThatPublishesAlone(t *testing.T) {
	withHistory(t, func(t *testing.T, r *rig, log *historytest.Memory) {
		frames := withBusySockets(t, r, log, func() {
			for i := range 2 * ruleSpareEvents { // these are quiet too, and use up their places
				r.joinAs("blue").say(burst(fmt.Sprint("quiet", i), 1)...)
			}
			r.joinAs("blue").say(ofSession("asks", typed(0, "attention.requested", "")))
		})
		if ahead := placeOf(frames, "asks"); ahead != ruleAloneEvents+ruleSpareEvents {
			t.Errorf("%d events were ahead of the question", ahead)
		}
		r.wantHeldForEvents("blue")
	})
}

// Covers R2710.
func TestAHeldSocketSendsSeveralEventsInItsTurn(t *testing.T) {
	withHistory(t, func(t *testing.T, r *rig, log *historytest.Memory) {
		frames := withBusySockets(t, r, log, func() {})
		firstHeld := slices.Index(frames, burst("busy7", 5)[4]) // four have passed as those of a quiet socket
		turn := frames[firstHeld:][:ruleTurnEvents]
		if others := slices.IndexFunc(turn, func(f string) bool { return !strings.Contains(f, "busy7") }); others >= 0 {
			t.Errorf("the socket's turn ended after %d events", others)
		}
	})
}

// Covers R2710.
func TestLargeRequestsOfAFleetThatPublishesAloneOverlap(t *testing.T) {
	withHistory(t, func(t *testing.T, r *rig, log *historytest.Memory) {
		release := log.Hold()
		var posts []*wire
		for range 4 {
			posts = append(posts, r.startPost("blue", burst("a", 1000)...))
		}
		r.wantHeldForEvents()
		posts = append(posts, r.startPost("blue", burst("a", 1000)...))
		r.wantHeldForEvents("blue")
		release()
		for _, post := range posts {
			post.wantSoon(" 202 ")
		}
	})
}

// Covers R1802.
func TestAFleetsQuietConnectionsPassItsBusyOnes(t *testing.T) {
	withTwoPublishers(t, func(t *testing.T, r *rig, log *historytest.Memory, reader *wire) {
		agent, release := r.socketWith("t-blue", helloClaiming("a", "s")), log.Hold()
		agent.say(burst("flood0", 300)...)
		r.joinAs("blue").say(burst("flood1", 300)...)
		r.joinAs("blue").say(pauseOf("a", "s"))
		r.settle()
		wantInOrder(t, agent.answers(), "control.pause")
		r.joinAs("blue").say(startOf("a", "colleague"))
		release()
		r.settle()
		frames := reader.frames()
		wantWhole(t, frames, "flood0", 300)
		wantWhole(t, frames, "flood1", 300)
		if ahead := placeOf(frames, "colleague"); ahead > ruleGateEvents+ruleSpareEvents {
			t.Errorf("%d events were ahead of the colleague's", ahead)
		}
	})
}

// Covers R1803.
func TestOnlyTheJournalRefusesAHeldRequest(t *testing.T) {
	withTwoPublishers(t, func(t *testing.T, r *rig, log *historytest.Memory, _ *wire) {
		defer log.Hold()()
		r.joinAs("blue").say(burst("flood", 300)...)
		held := r.startPost("blue", burst("a", 10)...)
		for range 10 {
			r.surface.Tick()
			held.wantSilence()
		}
		for range 2 {
			r.settle()
		}
		held.wantSoon(" 503 ", "did not answer in time")
	})
}
