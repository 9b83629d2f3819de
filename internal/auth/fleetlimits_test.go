package auth

import (
	"errors"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"
)

// connectAll opens up to 100 connections in a fleet, each with its own grant.
func connectAll(a *Auth, fleet string) (opened int, err error) {
	for ; opened < 100; opened++ {
		if err = a.issue(Grant{Name: strconv.Itoa(opened), Fleet: fleet}).Connect(); err != nil {
			break
		}
	}
	return opened, err
}

// Covers R3500.
func TestFleetIsLimitedInConnections(t *testing.T) {
	a := New()
	loadAccess(t, a, "fleet_defaults.max_connections = 2\nfleet.blue.max_connections = 3")
	for fleet, want := range map[string]int{"blue": 3, "red": 2, DefaultFleet: 100} {
		if got, err := connectAll(a, fleet); got != want {
			t.Errorf("%s has %d connections, want %d: %v", fleet, got, want, err)
		}
	}
	loadAccess(t, a, "fleet.default.max_connections = 99")
	g := a.issue(Grant{Name: "0", Fleet: DefaultFleet})
	if err := g.Renew(g); err != nil {
		t.Errorf("a renewal above a new limit: %v", err)
	}
	g.Disconnect()
	if g.Connect() == nil {
		t.Error("connections from before the limit do not count")
	}
	g.Disconnect()
	if err := g.Connect(); err != nil {
		t.Errorf("below the limit: %v", err)
	}
}

func TestInvalidFleetLimitsAreRefused(t *testing.T) {
	for _, key := range []string{"max_connections", "events_per_second"} {
		for _, value := range []string{"0", "-1", "nan", "inf", "'many'"} {
			_, err := ParseAccess("access.toml", []byte("[fleet.blue]\n"+key+" = "+value))
			if err == nil || !strings.Contains(err.Error(), key) {
				t.Errorf("%s = %s: %v", key, value, err)
			}
		}
	}
}

// Covers R3501.
func TestFleetIsLimitedInEvents(t *testing.T) {
	a := New()
	now := time.Now()
	loadAccess(t, a, "fleet_defaults.events_per_second = 10")
	f := func(g Grant, n, ordinary int, want time.Duration) {
		t.Helper()
		if wait := admitEvents(a.issue(g), n, ordinary, now); wait != want {
			t.Errorf("%d events of %s: wait %v, want %v", n, g.Name, wait, want)
		}
	}
	slow := Grant{Name: "slow", Fleet: "blue", EventsPerSecond: 5}
	f(Grant{Name: "flood", Fleet: "blue"}, 20, 20, 0)
	f(Grant{Name: "neighbour", Fleet: "red"}, 20, 20, 0)
	f(slow, 10, 10, time.Second)
	f(slow, 10, 0, 0) // commands pass, and the refusal has cost the grant nothing
	a.ForgetFleet("blue")
	f(slow, 10, 10, 0)
	f(Grant{Name: "neighbour", Fleet: "red"}, 10, 10, time.Second)
}

// Covers R3502.
func TestReserveGoesToFleetsThatHoldLeast(t *testing.T) {
	f := func(access string, want ...int) {
		t.Helper()
		a := New()
		if _, err := a.Load([]string{"plain"}, mustParseAccess(t, access)); err != nil {
			t.Fatal(err)
		}
		a.CountFleet(DefaultFleet)
		a.SetCapacity(func() Capacity {
			c := Capacity{Open: 1, Limit: 100}
			for _, fleet := range a.FleetCounts() {
				c.Open += fleet.Connections
			}
			return c
		})
		for i, n := range want {
			got, err := connectAll(a, strconv.Itoa(i))
			if got != n || errors.Is(err, ErrReserved) != (n < 100) {
				t.Errorf("fleet %d has %d connections, want %d: %v\n%s", i, got, n, err, access)
			}
		}
	}
	f(wallGrant+"fleet = '1'", 94, 5, 1)
	f(wallGrant+"fleet = '0'", 100)
	f(jwksIssuer, 100)
	f(jwksIssuer+"\nnamespaces = ['t-*']\nmay = ['publish']", 94)
}

// Covers R3504 and R3506.
func TestFleetCountsAreBoundedAndForgotten(t *testing.T) {
	a := New()
	loadAccess(t, a, "max_fleets = 2\n"+wallGrant+"fleet = 'blue'")
	want := func(counts ...FleetCounts) {
		t.Helper()
		if got := a.FleetCounts(); !slices.Equal(got, counts) {
			t.Errorf("got %+v, want %+v", got, counts)
		}
	}
	grantInURL(t, a, "s3cret").CountPublished(1, 10)
	for i := range 299 {
		a.issue(Grant{Name: strconv.Itoa(i), Fleet: "blue"}).CountPublished(1, 10)
	}
	late := a.issue(Grant{Fleet: "late"})
	late.Count(Refused, 1)
	a.issue(Grant{Fleet: "red"}).CountPublished(2, 5)
	late.CountPublished(1, 7)
	red := FleetCounts{Fleet: "red", Events: 2, Bytes: 5}
	other := FleetCounts{Fleet: OtherFleets, Events: 1, Bytes: 7, Refusals: 1}
	want(FleetCounts{Fleet: "blue", Events: 300, Bytes: 3000}, red, other)

	person := a.issue(Grant{Name: "0", Fleet: "blue"})
	a.ForgetFleet("blue")
	late.CountPublished(1, 3)
	want(FleetCounts{Fleet: "late", Events: 1, Bytes: 3}, red, other)
	if got := a.Counts(); len(got) != 2 || got[1] != (GrantCounts{Fleet: "blue", Name: "wall"}) || !person.lostCounters() {
		t.Errorf("the grants after erasing: %+v", got)
	}
}
