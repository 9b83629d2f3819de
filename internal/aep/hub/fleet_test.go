package hub_test

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluice-relay/sluice/internal/aep/hub"
	"github.com/sluice-relay/sluice/internal/auth"
	"github.com/sluice-relay/sluice/internal/testrig/aeptest"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

// limitFleets gives the tokens blue and red a fleet each.
func limitFleets(r *aeptest.Rig, limits map[string]auth.FleetLimits) {
	access := &auth.Access{Fleets: limits}
	for _, name := range []string{"blue", "red"} {
		if err := access.Add("t-"+name, auth.GrantSpec{Name: name, Fleet: name, May: []string{"publish", "observe", "control"}}); err != nil {
			r.T.Fatal(err)
		}
	}
	aeptest.LoadObservers(r.T, r.Config.Auth, access)
}

// Covers R856.
func TestFleetIsLimitedInBytes(t *testing.T) { synctest.Test(t, testFleetIsLimitedInBytes) }

func testFleetIsLimitedInBytes(t *testing.T) {
	r := aeptest.NewRightsRig(t)
	limitFleets(r, map[string]auth.FleetLimits{"blue": {BytesPerSecond: 300}})
	agent, large := r.JoinAs("blue", aeptest.StartOf("ann", "a")), relaytest.Padded("large", 0, "notice", 1500).JSON()
	post := func(token, want string) {
		t.Helper()
		aeptest.WantInOrder(t, r.StartPost(token, large).Text(), want)
	}
	post("red", " 202 ")
	post("red", " 202 ")
	post("blue", " 202 ") // five seconds' worth
	post("blue", "bytes_per_second")
	w := r.JoinAs("blue", aeptest.PauseOf("ann", "a"))
	agent.WantFrames("a command", aeptest.PauseOf("ann", "a"))
	w.Say(large, `{"type":"ping","t":1}`)
	w.WantSilence()
	for range 3 {
		r.Settle()
	}
	w.WantFrames("after the wait", `{"type":"pong","t":1}`)
	limitFleets(r, nil)
	post("blue", " 202 ")
}

// Covers R858.
func TestReachOfFleetsIsLogged(t *testing.T) {
	r, lines := aeptest.NewRightsRig(t), new(strings.Builder)
	small := auth.FleetLimits{BufferLimits: auth.BufferLimits{BufferEvents: 100, MaxSessions: 100, BufferBytes: 1 << 20}}
	limitFleets(r, map[string]auth.FleetLimits{"blue": small, "red": small})
	r.Config.Log = slog.New(slog.NewTextHandler(lines, nil))
	r.Hub.LogReach(2 << 20)
	aeptest.WantInOrder(t, lines.String(), "WARN", "fleets=blue,red about_events=1048 buffer_bytes=1MiB", "INFO", "fleets=default")

	lines.Reset()
	r.Hub.LogReach(small.BufferBytes)
	if strings.Contains(lines.String(), "WARN") {
		t.Errorf("a warning for buffers as large as the history:\n%s", lines)
	}
}

// Covers R858.
func TestReachOfManyFleetsNamesOnlyTheFirst(t *testing.T) {
	r, lines := aeptest.NewRightsRig(t), new(strings.Builder)
	limits := map[string]auth.FleetLimits{}
	for i := range 100 {
		limits[fmt.Sprintf("t%02d", i)] = auth.FleetLimits{BufferLimits: auth.BufferLimits{BufferEvents: 7}}
	}
	limitFleets(r, limits)
	r.Config.Log = slog.New(slog.NewTextHandler(lines, nil))
	r.Hub.LogReach(2 << 20)
	aeptest.WantInOrder(t, lines.String(), `fleets="t00,t01,`, `,t19 and 80 more"`, "buffer=7")
}

// Covers R621.
func TestBoundsArePerFleet(t *testing.T) {
	r := aeptest.NewViewRig(t, auth.GrantSpec{Name: "red", Fleet: "red"})
	log := r.RecordWarnings()
	r.Feed("green", "a0 a1 a2 a3")
	r.Feed("blue", "a0 b0 c0 d0 d1 d2 d3")
	r.Watch("green", "", "a:0:0").WantOutline("green", "a1 a2 a3")
	if sessions, events, _ := r.Surface.Buffered(); sessions != 4 || events != 9 {
		t.Errorf("%d sessions with %d events, want 4 with 9", sessions, events)
	}
	if got := log.String(); !strings.Contains(got, "raise max_sessions in SLUICE_ACCESS") || !strings.Contains(got, "fleet=blue") {
		t.Errorf("warning: %s", got)
	}
	got := string(r.Watch("red", "", "").Received())
	if !strings.HasPrefix(got, "HTTP/1.1 503 ") || !strings.Contains(got, "3 fleets (max_fleets") {
		t.Errorf("a fourth fleet: %q", got)
	}
	if p := r.Hub.Places(); p.Taken < 3 || p.Limit != 3 || p.Refused != 1 { // R3526
		t.Errorf("places: %+v", p)
	}
}

// Covers R607.
func TestNamedFleetKeepsItsPlace(t *testing.T) {
	r := aeptest.NewRightsRig(t)
	aeptest.LoadObservers(t, r.Config.Auth, &auth.Access{MaxFleets: 3, Fleets: map[string]auth.FleetLimits{"named": {}}})
	for _, c := range []struct {
		fleet string
		fits  bool
	}{{"first", true}, {"second", false}, {"named", true}} {
		if _, err := r.Hub.Fleet(c.fleet); (err == nil) != c.fits {
			t.Errorf("fleet %q: error %v, want it to fit: %v", c.fleet, err, c.fits)
		}
	}
}

// Covers R3506.
func TestErasedFleetsNameStartsWithoutCountsOrDebt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := aeptest.NewRightsRig(t)
		limitFleets(r, map[string]auth.FleetLimits{"blue": {EventsPerSecond: 0.001}})
		event := aeptest.StartOf("ann", "a")
		aeptest.WantInOrder(t, r.AnswerToPost("blue", event), " 202 ")
		aeptest.WantInOrder(t, r.AnswerToPost("blue", event), " 429 ")
		r.Hub.EraseFleet("blue", time.Now(), func(*hub.Fleet) {})
		if counts, found := r.Config.Auth.CountsOfFleet("blue"); found {
			t.Errorf("still counted: %+v", counts)
		}
		aeptest.WantInOrder(t, r.AnswerToPost("blue", event), " 202 ")
	})
}
