package auth

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/lib/limit"
)

// Covers R603.
func TestPlainTokenOperatesOnlyByHeader(t *testing.T) {
	a := New("plain")
	for header, want := range map[string]Right{"Bearer plain": AllRights, "": AllRights &^ Operate, "Bearer wrong": AllRights &^ Operate} {
		g, err := a.Authenticate([]byte(header), "plain", time.Now())
		if err != nil || g.May != want || g.Fleet != DefaultFleet || !g.Sees("blue") {
			t.Errorf("%q: %+v, %v", header, g, err)
		}
	}
	if _, err := a.Load([]string{"s3cret"}, mustParseAccess(t, wallGrant)); err == nil {
		t.Error("a grant's token was accepted as a plain token too")
	}
}

// Covers R605.
func TestLoadRevokesOnlyWhatChanged(t *testing.T) {
	for _, line := range []string{
		"fleet = 'b'", "filter.agent = 'a'", "capture = 'none'", "expires = 2999-01-01T00:00:00Z", "max_connections = 1", "events_per_second = 0.5",
		"delay = 0", "delay = '1s'", "min_delay = '1s'",
	} {
		a := New()
		loadAccess(t, a, wallGrant, "plain")
		wall, plain := grantInURL(t, a, "s3cret"), grantInURL(t, a, "plain")
		changes := loadAccess(t, a, wallGrant+line, "plain")
		if fmt.Sprint(changes) != "{[] [wall] []}" || !errors.Is(a.Ended(wall, time.Now()), ErrRevoked) || a.Ended(plain, time.Now()) != nil {
			t.Errorf("%s: want only wall revoked; changes: %v", line, changes)
		}
		wall = grantInURL(t, a, "s3cret")
		loadAccess(t, a, "# a comment\n"+wallGrant+line)
		if a.Ended(wall, time.Now()) != nil || a.Ended(plain, time.Now()) == nil {
			t.Errorf("%s: want only the plain token revoked", line)
		}
	}
}

// Covers R605.
func TestExpiryIsDueOnlyWhileConnected(t *testing.T) {
	a := New()
	loadAccess(t, a, wallGrant+"expires = 2030-01-01T00:00:00+02:00")
	g := grantInURL(t, a, "s3cret")
	_ = g.Connect()
	for now, want := range map[time.Time]error{g.Expires.Add(-1): nil, g.Expires: ErrExpired} {
		_, err := a.Authenticate([]byte("Bearer s3cret"), "", now)
		if !errors.Is(err, want) || !errors.Is(a.Ended(g, now), want) || a.ExpiryDue(now) != (want != nil) {
			t.Errorf("at %v: %v, ended %v, due %v", now, err, a.Ended(g, now), a.ExpiryDue(now))
		}
	}
	if g.Disconnect(); a.ExpiryDue(g.Expires) {
		t.Error("due without a connection")
	}
}

// Covers R606.
func TestGrantLimitsSurviveRotation(t *testing.T) {
	const limited = wallGrant + "max_connections = 1\nevents_per_second = 10\n"
	a, now := New(), time.Now()
	loadAccess(t, a, limited)
	old := grantInURL(t, a, "s3cret")
	if admitEvents(old, 20, 20, now) != 0 || old.Connect() != nil {
		t.Fatal("refused within the limits")
	}
	loadAccess(t, a, strings.Replace(limited, "s3cret", "next", 1)+limited+"fleet = 'other'")
	next, foreign := grantInURL(t, a, "next"), grantInURL(t, a, "s3cret")
	if next.Connect() == nil || old.Renew(next) != nil || foreign.Connect() != nil || next.Renew(foreign) == nil {
		t.Error("want one connection for each fleet and name")
	}
	if next.Disconnect(); next.Connect() != nil {
		t.Error("a closed connection still counts")
	}
	f := func(g *Grant, n int, after, want time.Duration) {
		t.Helper()
		if wait := admitEvents(g, n, n, now.Add(after)); wait != want {
			t.Errorf("%d events after %v: wait %v, want %v", n, after, wait, want)
		}
	}
	f(next, 10, 0, time.Second)
	f(next, 10, time.Second, 0)
	f(foreign, 100, 0, 0) // a full bucket goes into debt
	f(foreign, 10, 0, 9*time.Second)
}

func TestCountersAndBucketsAreBounded(t *testing.T) {
	a, now := New(), time.Now()
	for i := range limit.MaxBuckets + 1 {
		g := a.issue(Grant{Name: strconv.Itoa(i), Fleet: "blue", EventsPerSecond: 1})
		admitEvents(g, 1, 1, now)
		g.Count(Published, 1)
	}
	loadAccess(t, a, wallGrant)
	all := a.Counts()
	if len(all) != MaxCountedNames+2 || all[0].Counts[Published] != limit.MaxBuckets+1-MaxCountedNames || all[len(all)-1].Name != "wall" {
		t.Errorf("%d names, from %v to %v", len(all), all[0], all[len(all)-1])
	}
	if n := a.usage.rates.grantEvents.Len(); n != limit.MaxBuckets {
		t.Errorf("%d buckets", n)
	}
}

func TestGrantNameErrorsNameTheCause(t *testing.T) {
	for name, want := range map[string]string{
		"": "name: is missing", strings.Repeat("n", maxNameBytes+1): "got 257", "a\tb": "control characters", "\xff": "UTF-8",
	} {
		_, err := GrantSpec{Name: name, May: []string{"observe"}}.Grant()
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%.20q: %v, want %q", name, err, want)
		}
	}
}
