package aepserver_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluice-relay/sluice/internal/auth"
	"github.com/sluice-relay/sluice/internal/testrig/aeptest"
)

// Covers R3500, R3501 and R3504.
func TestFleetLimitsAreAnsweredAndCounted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := aeptest.NewRightsRig(t)
		access := &auth.Access{FleetDefaults: auth.FleetLimits{MaxConnections: 1, EventsPerSecond: 0.1}}
		aeptest.LoadObservers(t, r.Config.Auth, access, auth.GrantSpec{Name: "t-blue", Fleet: "blue", May: []string{"observe", "publish"}})
		first := aeptest.StartOf("ann", "a")
		second := aeptest.StartOf("ann", "b")
		w := r.JoinAs("blue", first)
		r.Ask("GET /stream", "Authorization: Bearer t-blue").WantResponse(" 429 ", "for this fleet: the limit is 1 (max_connections)")
		r.StartPost("blue", second).WantResponse(" 429 ", "for this fleet: the limit is 0.1 per second (events_per_second)")

		w.Say(second, `{"type":"ping","t":1}`)
		w.WantSilence()
		for range 100 {
			r.Pass(100 * time.Millisecond)
		}
		w.WantFrames("after the wait", `{"type":"pong","t":1}`)
		want := auth.FleetCounts{Fleet: "blue", Events: 2, Bytes: int64(len(first + second)), Connections: 1, Refusals: 2}
		if got, _ := r.Config.Auth.CountsOfFleet("blue"); got != want {
			t.Errorf("got %+v, want %+v", got, want)
		}
	})
}

// Covers R3502 and R3503.
func TestNearlyFullRelayServesAnotherFleet(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := aeptest.NewRightsRig(t)
		r.JoinAs("blue")
		r.Config.Auth.SetCapacity(func() auth.Capacity { return auth.Capacity{Open: 16, Limit: 16, Setting: "SLUICE_MAX_CONNS"} })
		r.Ask("GET /stream", "Authorization: Bearer t-blue").WantResponse(" 503 ", "reserved", "SLUICE_MAX_CONNS")
		r.Run()
		if n := r.Worker.Conns(); n != 1 {
			t.Errorf("%d connections, want the refused one closed", n)
		}
		aeptest.WantInOrder(t, r.AnswerToPost("red", aeptest.StartOf("ann", "a")), " 202 ", "Connection: close")
		w := r.JoinAs("red")
		w.Say(`{"type":"ping","t":1}`)
		w.WantFrames("a fleet without connections", `{"type":"pong","t":1}`)
	})
}

// Covers R3500.
func TestClientThatIgnoresACloseStillCounts(t *testing.T) {
	r := aeptest.NewRightsRig(t)
	access := &auth.Access{FleetDefaults: auth.FleetLimits{MaxConnections: 1}}
	aeptest.LoadObservers(t, r.Config.Auth, access, auth.GrantSpec{Name: "t-blue", Fleet: "blue"})
	r.JoinAs("blue")
	r.SetTokens("all")
	aeptest.LoadObservers(t, r.Config.Auth, access)
	r.Ask("GET /stream", "Authorization: Bearer t-blue").WantResponse(" 429 ")
	r.Pass(time.Minute)
	aeptest.WantInOrder(t, r.Ask("GET /stream", "Authorization: Bearer t-blue").Text(), " 200 ")
}
