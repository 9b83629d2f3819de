package aepwsserver

import (
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/auth"
)

// limitFleets gives the fleet blue two tokens and its limits, and red a token and the defaults.
func (r *rig) limitFleets(blue, defaults auth.FleetLimits) {
	r.t.Helper()
	r.loadInto(&auth.Access{Fleets: map[string]auth.FleetLimits{"blue": blue}, FleetDefaults: defaults}, specs{
		"ann": spec("ann", "blue", "publish", "control"),
		"bob": spec("bob", "blue", "publish", "control"),
		"red": spec("red", "red", "publish", "control"),
	})
}

func (r *rig) wantFleetFull(token, limit string) {
	r.t.Helper()
	r.wantRefused(token, "for this fleet: the limit is "+limit+" (max_connections)", "429", "event.rejected internal_error")
}

func (r *rig) wantCounts(want auth.FleetCounts) {
	r.t.Helper()
	got, _ := r.surface.tokens.CountsOfFleet(want.Fleet)
	got.Bytes = 0
	if got != want {
		r.t.Errorf("got %+v, want %+v", got, want)
	}
}

// Covers R3500, R3504 and B70.
func TestAFleetsGrantsShareItsConnections(t *testing.T) {
	r := grantRig(t, nil)
	r.limitFleets(auth.FleetLimits{MaxConnections: 2}, auth.FleetLimits{MaxConnections: 1})
	first := r.openAs("a", "ann")
	second := r.connect(0, "")
	second.tell(openedWith("b", "bob"))
	second.want("a token in session.opened", "session.ready b")
	r.wantFleetFull("ann", "2")
	r.wantFleetFull("bob", "2")
	r.wantCounts(auth.FleetCounts{Fleet: "blue", Connections: 2, Refusals: 4})
	r.openAs("s", "red")
	r.wantFleetFull("red", "1")

	waiting := r.connect(0, "")
	waiting.tell(openedWith("c", "ann"))
	waiting.want("while the fleet is full", "event.rejected internal_error")
	first.Reset()
	r.run()
	waiting.tell(openedWith("c", "ann"))
	waiting.want("a retry on the same socket", "session.ready c")
	r.wantFleetFull("bob", "2")
}

// Covers R3500.
func TestALoweredFleetLimitRefusesOnlyNewConnections(t *testing.T) {
	r := grantRig(t, nil)
	r.limitFleets(auth.FleetLimits{}, auth.FleetLimits{})
	first, second := r.openAs("a", "ann"), r.openAs("b", "ann")
	r.limitFleets(auth.FleetLimits{MaxConnections: 1}, auth.FleetLimits{})
	r.workers[0].EndRevoked()
	r.run()
	first.want("after the reload")
	second.tell(openedWith("b", "bob"))
	second.want("a renewal", "session.ready b")
	r.wantFleetFull("ann", "1")
	r.wantCounts(auth.FleetCounts{Fleet: "blue", Connections: 2, Refusals: 2})
}

// Covers R3500.
func TestASocketCannotMoveIntoAFullFleet(t *testing.T) {
	r := grantRig(t, nil)
	r.limitFleets(auth.FleetLimits{MaxConnections: 1}, auth.FleetLimits{})
	r.openAs("a", "ann")
	w := r.connect(0, "access_token=red")
	w.tell(openedWith("b", "bob"))
	w.want("another fleet's token", "event.rejected internal_error")
	r.wantCounts(auth.FleetCounts{Fleet: "blue", Connections: 1, Refusals: 1})
	r.wantCounts(auth.FleetCounts{Fleet: "red", Connections: 1})
}

// Covers R3500.
func TestAnEndedSocketCountsUntilItIsClosed(t *testing.T) {
	r := grantRig(t, nil)
	r.limitFleets(auth.FleetLimits{MaxConnections: 1}, auth.FleetLimits{})
	w := r.openAs("a", "ann")
	r.surface.HideFleet("blue", r.clock.Now())
	r.run()
	w.want("the erasure", "session.error a unauthorized", "close 1008")
	r.wantFleetFull("bob", "1")
	r.pass(time.Minute)
	r.openAs("b", "bob")
}

// Covers R3503.
func TestARefusedHandshakeIsClosedAtOnce(t *testing.T) {
	r := grantRig(t, nil)
	r.limitFleets(auth.FleetLimits{MaxConnections: 1}, auth.FleetLimits{})
	r.openAs("a", "ann")
	w := r.dial(0)
	w.say(handshake("access_token=bob"))
	r.run()
	if got := string(w.Received()); !strings.Contains(got, "Retry-After: 5") || r.workers[0].Conns() != 1 {
		t.Errorf("got %q and %d connections, want Retry-After and one", got, r.workers[0].Conns())
	}
}

// Covers R3501, R3504 and B70.
func TestAFleetsGrantsShareItsRate(t *testing.T) {
	r := grantRig(t, nil)
	r.limitFleets(auth.FleetLimits{EventsPerSecond: 1}, auth.FleetLimits{EventsPerSecond: 0.5})
	ann, bob, red := r.openAs("s", "ann"), r.openAs("s", "bob"), r.openAs("s", "red")
	try := func(w *wire, message, want string) {
		t.Helper()
		w.tell(message)
		r.answered()
		w.want(message, want)
	}
	try(ann, event("a"), "event.acknowledged a:1")
	try(bob, event("b"), "event.acknowledged b:2")
	try(ann, event("c"), "event.rejected c internal_error rate_limited")
	try(bob, event("d"), "event.rejected d internal_error rate_limited")
	if got := string(bob.Received()); !strings.Contains(got, "for this fleet: the limit is 1 per second (events_per_second)") {
		t.Errorf("got %q, want the fleet's limit named", got)
	}
	try(bob, strings.Replace(event("stop"), "task.progress", commandType, 1), "event.acknowledged stop:3")
	try(red, event("e"), "event.acknowledged e:4")
	try(red, event("f"), "event.rejected f internal_error rate_limited")

	r.pass(time.Second)
	try(ann, event("c"), "event.acknowledged c:5")
	try(bob, event("d"), "event.rejected d internal_error rate_limited")
	r.wantCounts(auth.FleetCounts{Fleet: "blue", Events: 3, Connections: 2, Refusals: 3})
	r.limitFleets(auth.FleetLimits{}, auth.FleetLimits{})
	try(bob, event("d"), "event.acknowledged d:6")
}

// Covers R3501.
func TestAnEventThatTheFleetRefusesCostsItsGrantNothing(t *testing.T) {
	r := grantRig(t, nil)
	slow := spec("slow", "blue", "publish")
	slow.EventsPerSecond = 0.01
	r.loadInto(&auth.Access{FleetDefaults: auth.FleetLimits{EventsPerSecond: 0.5}}, specs{"slow": slow, "ann": spec("ann", "blue", "publish")})
	ann, w := r.openAs("s", "ann"), r.openAs("s", "slow")
	ann.tell(event("a"))
	w.tell(event("b"))
	r.answered()
	w.want("over the fleet's rate", "event.rejected b internal_error rate_limited")
	r.pass(2 * time.Second)
	w.tell(event("b"))
	r.answered()
	w.want("the grant's first event", "event.acknowledged b:2")
}

// Covers R3951 and R3955.
func TestASocketThatRetriesGetsATurn(t *testing.T) {
	r := grantRig(t, nil)
	r.limitFleets(auth.FleetLimits{EventsPerSecond: 1}, auth.FleetLimits{})
	ann, bob := r.openAs("s", "ann"), r.openAs("s", "bob")
	passes := func(w *wire, message string) bool {
		before := strings.Count(string(w.Received()), "event.acknowledged")
		w.tell(message)
		r.answered()
		return strings.Count(string(w.Received()), "event.acknowledged") > before
	}
	sent := 0
	takeAll := func() {
		for sent++; passes(ann, event("a"+strconv.Itoa(sent))); {
			sent++
		}
	}
	takeAll()
	for tries := 1; !passes(bob, event("b")); tries++ {
		if tries == 5 {
			t.Fatal("the other socket takes all of the rate")
		}
		r.pass(time.Second)
		takeAll()
	}
	takeAll()
	if !passes(ann, strings.Replace(event("ack"), "task.progress", "command.accepted", 1)) {
		t.Error("the acknowledgement of a command is rejected")
	}
}
