package auth

import (
	"strconv"
	"testing"
	"testing/synctest"
	"time"
)

// Covers R4516.
func TestExpiredNamesMakeRoomForNewCounters(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := New()
		issue := func(name string, life time.Duration) *Grant {
			return a.issue(Grant{Name: name, Fleet: "blue", Expires: time.Now().Add(life)})
		}
		hasOwn := func(g *Grant) bool { return a.counts.byHolder[g.holder()] == g.counters }

		const year = 365 * 24 * time.Hour
		staying := []*Grant{a.issue(Grant{Name: "endless", Fleet: "blue"}), issue("long", year), issue("renewed", time.Hour)}
		issue("long", time.Hour)
		issue("renewed", year)
		leaving := MaxCountedNames - len(staying)
		for i := range leaving {
			issue("old"+strconv.Itoa(i), time.Hour)
		}

		time.Sleep(24 * time.Hour)
		early := issue("early", time.Hour)
		if hasOwn(early) {
			t.Error("a name has lost its counters less than a day after its token expired")
		}

		time.Sleep(7 * 24 * time.Hour)
		for i := range leaving {
			if !hasOwn(issue("new"+strconv.Itoa(i), time.Hour)) {
				t.Fatalf("new name %d has no counters, although the old ones have expired", i)
			}
		}
		if hasOwn(issue("one too many", time.Hour)) || len(a.Counts()) != MaxCountedNames+1 {
			t.Errorf("%d names have counters", len(a.Counts()))
		}
		for _, g := range append(staying, early) {
			if g.lostCounters() {
				t.Errorf("%s has lost its counters", g.Name)
			}
		}
	})
}
