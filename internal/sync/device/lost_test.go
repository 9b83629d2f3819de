package device

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"
)

var lostRow = regexp.MustCompile(`an unsent edit has lost .* table=notes id=(\S+) replacedBy=\S+-b`)

// wantLost fails unless the log names exactly these rows as lost to the device b.
func wantLost(t *testing.T, log *strings.Builder, want ...string) {
	t.Helper()
	var got []string
	for _, match := range lostRow.FindAllStringSubmatch(log.String(), -1) {
		got = append(got, match[1])
	}
	slices.Sort(got)
	if !slices.Equal(got, want) || strings.Count(log.String(), "has lost to") != len(want) {
		t.Errorf("named %q, want %q; log:\n%s", got, want, log)
	}
}

// Covers D32.
func TestSyncNamesUnsentEditsThatLose(t *testing.T) {
	a, b, clockA, clockB, _ := pairOn(t)
	log := logOf(a)
	for _, id := range []string{"sent", "deleted-here", "deleted-there", "deleted-twice"} {
		put(t, a, id, "first")
	}
	synced(t, a)
	synced(t, b)
	put(t, b, "wins", "of b")
	clockA.advance(time.Second)
	for _, id := range []string{"edited", "edited", "deleted-there", "wins", "equal"} {
		put(t, a, id, "of a")
	}
	put(t, a, "deleted-here", "")
	put(t, a, "deleted-twice", "")
	clockB.advance(time.Minute)
	for _, id := range []string{"edited", "edited", "deleted-here", "sent"} {
		put(t, b, id, "of b")
	}
	put(t, b, "equal", "of a")
	put(t, b, "deleted-there", "")
	put(t, b, "deleted-twice", "")
	logB := logOf(b)
	for range 2 {
		synced(t, b)
		synced(t, a)
	}
	wantLost(t, log, "deleted-here", "deleted-there", "edited")
	wantLost(t, logB)
}

// An edit is queued again for a relay that is new or wiped. That does not make it unsent.
func TestOnlyEditsThatNoRelayHadAreUnsent(t *testing.T) {
	f := func(name string, between func(t *testing.T, a, b *Device, s *site)) {
		t.Run(name, func(t *testing.T) {
			a, b, _, clockB, s := pairOn(t)
			log := logOf(a)
			put(t, a, "sent", "of a")
			synced(t, a)
			synced(t, b)
			between(t, a, b, s)
			clockB.advance(time.Minute)
			put(t, b, "sent", "of b")
			put(t, b, "unsent", "of b")
			synced(t, b)
			synced(t, a)
			has(t, a, "sent", "of b")
			wantLost(t, log, "unsent")
		})
	}
	f("wiped", func(t *testing.T, a, _ *Device, s *site) {
		put(t, a, "unsent", "of a")
		s.stop()
		s.wipe()
		s.start()
	})
	f("written without a relay", func(t *testing.T, a, _ *Device, s *site) {
		if err := a.RemoveRelay(s.url); err != nil {
			t.Fatal(err)
		}
		put(t, a, "unsent", "of a")
		join(t, a, s.url)
	})
}

func TestEditThatOneRelayHadIsNotUnsent(t *testing.T) {
	all := newSites(t, "one.test", "two.test")
	one, two := all.site("one.test"), all.site("two.test")
	key, c := owner(t), newClock()
	a := makeDevice(t, key, "a", c.is(Options{Transport: all.http}))
	b := makeDevice(t, key, "b", c.is(Options{Transport: all.http}))
	log := logOf(a)
	join(t, a, one.url)
	join(t, a, two.url)
	join(t, b, one.url)
	two.stop()
	put(t, a, "sent", "of a")
	_, _ = a.Sync(t.Context(), SyncOptions{}) // fails at the second relay
	put(t, a, "unsent", "of a")
	c.advance(time.Minute)
	put(t, b, "sent", "of b")
	put(t, b, "unsent", "of b")
	synced(t, b)
	_, _ = a.Sync(t.Context(), SyncOptions{})
	has(t, a, "sent", "of b")
	wantLost(t, log, "unsent")
}

func TestEachSyncNamesABoundedNumberOfLostEdits(t *testing.T) {
	a, b, clockA, clockB, _ := pairOn(t)
	a.o.PullEvents = 7 // the bound is not for each page
	for range 2 {
		log := logOf(a)
		clockA.advance(time.Minute)
		clockB.set(clockA.now().Add(time.Second))
		for i := range maxLostNamed + 5 {
			put(t, a, fmt.Sprint(i), "of a")
			put(t, b, fmt.Sprint(i), "of b")
		}
		synced(t, b)
		synced(t, a)
		if got := log.String(); strings.Count(got, "unsent edit") != maxLostNamed+1 || !strings.HasSuffix(got, " rows=5\n") {
			t.Errorf("log:\n%s", got)
		}
	}
}
