package store_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/aep/history/historytest"
	"github.com/sluice-relay/sluice/internal/aep/hub"
	"github.com/sluice-relay/sluice/internal/testrig/aeptest"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

const leastWindow, reserveEvents, othersSeconds = 64, 16, 60

// burst returns n events of a session.
func burst(session string, n int) (events []string) {
	for seq := range n {
		events = append(events, aeptest.OfSession(session, aeptest.Typed(seq, "progress.status", "")))
	}
	return events
}

// withTwoPublishers runs a test after red and blue have each published. It gets a reader of all fleets.
func withTwoPublishers(t *testing.T, test func(*testing.T, *aeptest.Rig, *historytest.Memory, *aeptest.Wire)) {
	aeptest.WithHistory(t, func(t *testing.T, r *aeptest.Rig, log *historytest.Memory) {
		r.StartPost("red", aeptest.StartOf("a", "earlier")).WantSoon(" 202 ")
		r.StartPost("blue", aeptest.StartOf("a", "earlier")).WantSoon(" 202 ")
		test(t, r, log, r.JoinAs("plain", `{"type":"subscribe"}`))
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

func wantHeldForEvents(r *aeptest.Rig, want ...string) {
	r.T.Helper()
	var got []string
	for _, h := range r.Hub.Holds() {
		if h.For == hub.HeldForEvents {
			got = append(got, h.Fleet)
		}
	}
	if !slices.Equal(got, want) {
		r.T.Errorf("the fleets %q were held, want %q", got, want)
	}
}

// Covers R1800, R1801.
func TestANoisyFleetKeepsFewEventsAheadOfAnotherFleet(t *testing.T) {
	withTwoPublishers(t, func(t *testing.T, r *aeptest.Rig, log *historytest.Memory, reader *aeptest.Wire) {
		window := r.Store.Window(true)
		noisy, release := r.JoinAs("blue"), log.Hold()
		noisy.Say(append(burst("noisy", 3*window), `{"type":"ping"}`)...)
		question := r.StartPost("red", aeptest.StartOf("a", "other"))
		noisy.WantSilence()
		release()
		question.WantSoon(" 202 ")
		aeptest.WantInOrder(t, noisy.Answers(), "pong")
		frames := reader.Frames()
		wantWhole(t, frames, "noisy", 3*window)
		if ahead := placeOf(frames, "other"); ahead != window {
			t.Errorf("%d events were ahead of the other fleet's", ahead)
		}
		wantHeldForEvents(r, "blue")
	})
}

// Covers R1801.
func TestAFleetHasOneLargeRequestAtATime(t *testing.T) {
	withTwoPublishers(t, func(t *testing.T, r *aeptest.Rig, log *historytest.Memory, reader *aeptest.Wire) {
		release := log.Hold()
		posts := []*aeptest.Wire{
			r.StartPost("blue", burst("a", 400)...), r.StartPost("blue", burst("b", 400)...),
			r.StartPost("blue", burst("c", 400)...), r.StartPost("red", aeptest.StartOf("a", "other")),
		}
		posts[1].Reset() // its events are stored all the same (R79)
		release()
		posts[2].WantSoon(" 202 ")
		frames := reader.Frames()
		got := []int{placeOf(frames, "a"), placeOf(frames, "other"), placeOf(frames, "b"), placeOf(frames, "c")}
		if !slices.Equal(got, []int{0, 400, 401, 801}) {
			t.Errorf("the requests begin at %v", got)
		}
	})
}

// Covers R1801, R1804.
func TestEventsCountUntilTheLoopHasMatchedThem(t *testing.T) {
	r := aeptest.NewRightsRig(t)
	aeptest.WantInOrder(t, r.AnswerToPost("red", aeptest.StartOf("a", "earlier")), " 202 ")
	reader, publisher := r.JoinAs("plain", `{"type":"subscribe"}`), r.JoinAs("blue")
	for i, window := range []int{leastWindow, 2 * leastWindow} { // the first burst makes the fleet noisy
		var input string
		session := fmt.Sprint("burst", i)
		for _, text := range burst(session, 300) {
			input += aeptest.ClientFrame(relaytest.OpText, text)
		}
		before := r.Config.Events.Next()
		publisher.OnData([]byte(input))
		if admitted := int(r.Config.Events.Next() - before); admitted != window {
			t.Errorf("%d events were admitted before the loop's next turn, want %d", admitted, window)
		}
		r.Run()
		wantWhole(t, reader.Frames(), session, 300)
	}
}

// Covers R1801.
func TestAFleetThatPublishesAloneGetsMoreRoom(t *testing.T) {
	withTwoPublishers(t, func(t *testing.T, r *aeptest.Rig, log *historytest.Memory, reader *aeptest.Wire) {
		for range othersSeconds {
			r.Surface.Tick()
		}
		count, release := 2*r.Store.Window(true), log.Hold()
		r.JoinAs("red").Say(burst("noisy", count)...)
		release()
		r.Settle()
		wantWhole(t, reader.Frames(), "noisy", count)
		wantHeldForEvents(r)
	})
}

// withBusySockets has sockets of one fleet send more than its window admits, while the log takes
// nothing. It calls meanwhile, and returns what a reader gets in the end.
func withBusySockets(t *testing.T, r *aeptest.Rig, log *historytest.Memory, meanwhile func()) []string {
	const sockets, events = 8, 400
	reader, release := r.JoinAs("plain", `{"type":"subscribe"}`), log.Hold()
	for i := range sockets {
		r.JoinAs("blue").Say(burst(fmt.Sprint("busy", i), events)...)
	}
	meanwhile()
	release()
	r.Settle()
	frames := reader.Frames()
	for i := range sockets {
		wantWhole(t, frames, fmt.Sprint("busy", i), events)
	}
	return frames
}

// Covers R1802, R2710.
func TestAQuestionPassesTheBacklogOfAFleetThatPublishesAlone(t *testing.T) {
	aeptest.WithHistory(t, func(t *testing.T, r *aeptest.Rig, log *historytest.Memory) {
		window := r.Store.Window(false)
		frames := withBusySockets(t, r, log, func() {
			for i := range window / 8 { // these are quiet, and use up their reserve
				r.JoinAs("blue").Say(burst(fmt.Sprint("quiet", i), 1)...)
			}
			r.JoinAs("blue").Say(aeptest.OfSession("asks", aeptest.Typed(0, "attention.requested", "")))
		})
		if ahead := placeOf(frames, "asks"); ahead > window+window/16 {
			t.Errorf("%d events were ahead of the question, with a window of %d", ahead, window)
		}
		wantHeldForEvents(r, "blue")
	})
}

// Covers R2710.
func TestAHeldSocketSendsSeveralEventsInItsTurn(t *testing.T) {
	aeptest.WithHistory(t, func(t *testing.T, r *aeptest.Rig, log *historytest.Memory) {
		frames := withBusySockets(t, r, log, func() {})
		firstHeld := slices.Index(frames, burst("busy7", 5)[4]) // four have passed as those of a quiet socket
		turn := frames[firstHeld:][:16]
		if others := slices.IndexFunc(turn, func(f string) bool { return !strings.Contains(f, "busy7") }); others >= 0 {
			t.Errorf("the socket's turn ended after %d events", others)
		}
	})
}

// Covers R1802.
func TestAFleetsQuietConnectionsPassItsBusyOnes(t *testing.T) {
	withTwoPublishers(t, func(t *testing.T, r *aeptest.Rig, log *historytest.Memory, reader *aeptest.Wire) {
		window := r.Store.Window(true)
		agent, release := r.SocketWith("t-blue", aeptest.HelloClaiming("a", "s")), log.Hold()
		agent.Say(burst("noisy0", 2*window)...)
		r.JoinAs("blue").Say(burst("noisy1", 300)...)
		asker := r.JoinAs("blue")
		for seq := range 100 { // a loop of questions uses up their reserve
			asker.Say(aeptest.OfSession("asks", aeptest.Typed(seq, "attention.requested", "")))
		}
		r.JoinAs("blue").Say(aeptest.PauseOf("a", "s"))
		r.Settle()
		aeptest.WantInOrder(t, agent.Answers(), "control.pause")
		r.JoinAs("blue").Say(aeptest.StartOf("a", "colleague"))
		release()
		r.Settle()
		frames := reader.Frames()
		wantWhole(t, frames, "noisy0", 2*window)
		wantWhole(t, frames, "noisy1", 300)
		if ahead := placeOf(frames, "colleague"); ahead > window+2*max(window/16, reserveEvents) {
			t.Errorf("%d events were ahead of the colleague's, with a window of %d", ahead, window)
		}
	})
}

// Covers R1803.
func TestOnlyTheJournalRefusesAHeldRequest(t *testing.T) {
	withTwoPublishers(t, func(t *testing.T, r *aeptest.Rig, log *historytest.Memory, _ *aeptest.Wire) {
		defer log.Hold()()
		r.JoinAs("blue").Say(burst("noisy", 2*r.Store.Window(true))...)
		held := r.StartPost("blue", burst("a", 10)...)
		for range 10 {
			r.Surface.Tick()
			held.WantSilence()
		}
		for range 2 {
			r.Settle()
		}
		held.WantSoon(" 503 ", "did not answer in time")
	})
}
