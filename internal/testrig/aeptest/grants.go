package aeptest

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/aep/hub"
	"github.com/sluice-relay/sluice/internal/auth"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

// SetTokens replaces the relay's tokens, as a reload does.
func (r *Rig) SetTokens(tokens ...string) {
	r.T.Helper()
	if err := r.Config.Auth.Set(tokens); err != nil {
		r.T.Fatal(err)
	}
	r.Worker.EndRevoked()
	r.Run()
}

// LoadObservers loads the plain token "all" and grants whose tokens are their
// names. They may observe unless they say otherwise.
func LoadObservers(t testing.TB, a *auth.Auth, access *auth.Access, specs ...auth.GrantSpec) {
	t.Helper()
	for _, spec := range specs {
		if spec.May == nil {
			spec.May = []string{"observe"}
		}
		if err := access.Add(spec.Name, spec); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := a.Load([]string{"all"}, access); err != nil {
		t.Fatal(err)
	}
}

// NewRightsRig returns a rig with the plain token "t-plain" and a token "t-NAME"
// for each grant below.
func NewRightsRig(t *testing.T) *Rig {
	t.Helper()
	r := NewRig(t, 64<<20)
	all := []string{"observe", "publish", "control"}
	var access auth.Access
	for _, spec := range []auth.GrantSpec{
		{Name: "red", Fleet: "red", May: all},
		{Name: "blue", Fleet: "blue", May: all},
		{Name: "wall", Fleet: "blue", May: []string{"observe"}},
		{Name: "writer", Fleet: "blue", May: []string{"publish"}},
		{Name: "ann", Fleet: "blue", May: all, Filter: `{"agent":"ann"}`},
		{Name: "bob", Fleet: "blue", May: all, Filter: `{"source":"aep://bob"}`},
		{Name: "pauser", Fleet: "blue", May: all, Filter: `{"type":"control.pause"}`},
		{Name: "slow", Fleet: "blue", May: all, MaxConnections: 1, EventsPerSecond: 1, Expires: time.UnixMilli(7e12)},
		{Name: "brief", Fleet: "blue", May: all, Expires: r.Clock.Now().Add(time.Second)},
	} {
		if err := access.Add("t-"+spec.Name, spec); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := r.Config.Auth.Load([]string{"t-plain"}, &access); err != nil {
		t.Fatal(err)
	}
	return r
}

// NewFleetsRig returns a rig with a token t-NAME for each fleet, and one that only operates.
func NewFleetsRig(t *testing.T, budget int64, fleets ...string) *Rig {
	t.Helper()
	r := NewRig(t, budget)
	specs := []auth.GrantSpec{{Name: "operator", May: []string{"operate"}}}
	for _, name := range fleets {
		specs = append(specs, auth.GrantSpec{Name: name, Fleet: name, May: []string{"observe", "publish", "control"}})
	}
	var access auth.Access
	for _, spec := range specs {
		if err := access.Add("t-"+spec.Name, spec); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := r.Config.Auth.Load(nil, &access); err != nil {
		t.Fatal(err)
	}
	return r
}

// WantHeld wants one fleet, and no other, to have been held.
func (r *Rig) WantHeld(fleet string, why hub.Held) {
	r.T.Helper()
	if holds := r.Hub.Holds(); len(holds) != 1 || holds[0].Fleet != fleet || holds[0].For != why {
		r.T.Errorf("held: %+v, want %s for %s", holds, fleet, why)
	}
}

// LoadPeople gives the fleet blue the people ann, bob and lead, who answers for ann. The
// token of NAME/adapter is "t-NAME-agent".
func (r *Rig) LoadPeople(owners bool) {
	r.T.Helper()
	const grant = "[[grant]]\nfleet = 'blue'\nname = '%s'\ntoken = 't-%s'\nmay = ['observe', 'publish', 'control']\n"
	text := fmt.Sprintf("[fleet.blue]\nowners = %t\n", owners)
	for _, name := range []string{"ann", "bob", "blue"} {
		text += fmt.Sprintf(grant, name, name) + fmt.Sprintf(grant, name+"/adapter", name+"-agent")
	}
	text += fmt.Sprintf(grant, "lead", "lead") + "answers_for = ['ann']\n"
	access, err := auth.ParseAccess("access.toml", []byte(text))
	if err == nil {
		_, err = r.Config.Auth.Load([]string{"t-plain"}, access)
	}
	if err != nil {
		r.T.Fatal(err)
	}
}

// ViewRig has the fleets default, blue and green, and an observer named after
// each. Blue holds 3 sessions of 3 events.
type ViewRig struct{ *Rig }

// NewViewRig returns a rig with further grants, whose tokens are their names.
func NewViewRig(t *testing.T, specs ...auth.GrantSpec) ViewRig {
	r := ViewRig{NewRig(t, 64<<20)}
	for _, name := range []string{"default", "blue", "green"} {
		specs = append(specs, auth.GrantSpec{Name: name, Fleet: name})
	}
	limits := map[string]auth.FleetLimits{"blue": {BufferLimits: auth.BufferLimits{BufferEvents: 3, MaxSessions: 3}}}
	LoadObservers(t, r.Config.Auth, &auth.Access{MaxFleets: 3, Fleets: limits}, specs...)
	return r
}

// Feed is Publish into a fleet. Each agent is named after its session.
func (r ViewRig) Feed(fleet, names string) {
	for name := range strings.FieldsSeq(names) {
		seq, _ := strconv.ParseUint(name[1:], 10, 64)
		IngestInto(r.T, r.Surface, fleet, relaytest.Event{ID: name, Agent: name[:1], Session: name[:1], Seq: seq})
		r.Run()
	}
}

// Watch is Reconnect with a token.
func (r ViewRig) Watch(token, query, lastID string) *Wire {
	return r.Reconnect("access_token="+token+"&"+query, lastID)
}
