package keptfaults

import (
	"encoding/json"
	"slices"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/poll"
	"github.com/sluice-relay/sluice/internal/testrig/released"
)

const (
	allowedByBob = "allow by bob"
	takenFromBob = "started, requested, accepted, " + allowedByBob + ", answered"
	setAside     = "accepted, " + allowed + ", dismissed set-aside, "
)

func inEachWorld(t *testing.T, test func(*testing.T, *world)) {
	t.Parallel()
	t.Run("file", func(t *testing.T) {
		t.Parallel()
		test(t, newFileWorld(t))
	})
	t.Run("cluster", func(t *testing.T) {
		t.Parallel()
		test(t, newClusterWorld(t, 1))
	})
}

// wantCards waits until these requests are the only open questions in a node's list of sessions.
func (n *node) wantCards(want ...event) {
	n.tb.Helper()
	poll.Until(n.tb, "the cards of "+n.addr, func() bool {
		var list struct{ Sessions []struct{ Questions []event } }
		text, err := retry(n.tb.Context(), n.itself, tokenOf("ada"), "GET", "/sessions", nil)
		must(n.tb, err)
		must(n.tb, json.Unmarshal(text, &list))
		var cards []event
		for _, s := range list.Sessions {
			cards = append(cards, s.Questions...)
		}
		return slices.EqualFunc(cards, want, func(a, b event) bool { return a.ID == b.ID })
	})
}

// wantRejection sends a command until it has a verdict, which must be a rejection.
func (n *node) wantRejection(grant string, o order) {
	n.tb.Helper()
	verdict := ""
	poll.Until(n.tb, "a verdict", func() bool {
		verdict = n.sendOnce(grant, o)
		return verdict == accepted || verdict == "rejected"
	})
	if verdict == accepted {
		n.tb.Errorf("%s accepts %s from %s", n.addr, o.text, grant)
	}
}

// Covers R5021, R5029.
func TestAHandoverLeavesOneCardOnEachNode(t *testing.T) {
	inEachWorld(t, func(t *testing.T, w *world) {
		a, b := w.join(current), w.join(current)
		j := w.startJournal()
		c := newCall("order")
		a.wantAsk(c.naming("ada", "operator"), "open")
		b.wantAsk(c.naming("operator", "ada"), "open")
		for range 3 { // two workers do not take turns
			b.wantAsk(c.naming("bob"), "open")
			a.wantAsk(c.naming("ada", "operator"), "open")
		}
		first, second := j.card(c.key, 1), j.card(c.key, 2)
		a.wantCards(second)
		b.wantCards(second)
		b.crash()
		b.wantCards(second)
		if closing, _ := j.await(c.key, "attention.resolved"); closing.IsKept {
			t.Error("the handover wakes the workers")
		}

		a.wantRejection("bob", newOrder(first, "allow"))
		a.wantRejection("ada", newOrder(second, "allow"))
		j.decideOn(b, "bob", second, "allow")
		a.wantAsk(c.naming("ada", "operator"), "held")
		a.wantAsk(c, "differs") // it relies on the first list
		a.wantAsk(c.naming("bob"), allowedByBob)
		b.wantAsk(c.naming("bob"), "taken")
		j.wantStory(c.key, "dismissed replaced, "+takenFromBob)
		a.wantCards()
		b.wantCards()
	})
}

// Covers R5029.
func TestALateAccessFileDestroysNoAllow(t *testing.T) {
	inEachWorld(t, func(t *testing.T, w *world) {
		ownFile := accessFile(t, "")
		early, late := w.join(current), w.join(current, ownFile)
		j := w.startJournal()
		employ(t, w.access, "newcomer", early)
		here, there := newCall("here"), newCall("there")
		for _, c := range []call{here, there} {
			late.wantAsk(c, "open")
			j.decide(early, "newcomer", c.key, "allow")
			late.wantAsk(c, "held")
		}
		late.crash() // it then examines every live record
		late.wantAsk(here, "held")
		early.wantAsk(here, "allow by newcomer")
		employ(t, ownFile, "newcomer", late)
		late.wantAsk(there, "allow by newcomer")
		for _, c := range []call{here, there} {
			j.wantStory(c.key, "accepted, allow by newcomer, answered")
		}
	})
}

// Covers R5028, R5029.
func TestTheOldReleaseFollowsThePresentRound(t *testing.T) {
	inEachWorld(t, func(t *testing.T, w *world) {
		previous := released.Program(t, released.V1130)
		old, upgraded := w.join(previous), w.join(current)
		j := w.startJournal()
		mixed, back := newCall("mixed"), newCall("back")
		allows := map[string]order{}
		for _, c := range []call{mixed, back} {
			old.wantAsk(c.naming("ada"), "open")
			allows[c.key] = j.decideOn(old, "ada", j.card(c.key, 1), "allow")
			upgraded.wantAsk(c.naming("bob"), "open")
		}
		finish := func(c call, other *node) {
			second := j.card(c.key, 2)
			old.wantAsk(c.naming("ada"), "open")
			old.wantRejection("ada", newOrder(j.card(c.key, 1), "allow"))
			old.wantRejection("ada", newOrder(second, "allow"))
			other.sendOnce("ada", allows[c.key]) // a late copy, which may get its first acknowledgement
			other.wantAsk(c.naming("bob"), "open")
			j.decideOn(old, "bob", second, "allow")
			old.wantAsk(c.naming("ada"), "differs")
			old.wantAsk(c.naming("bob"), allowedByBob)
			other.wantAsk(c.naming("bob"), "taken")
			j.wantStory(c.key, setAside+takenFromBob)
		}
		finish(mixed, upgraded)

		upgraded.replace(previous)
		old.replace(previous)
		old.wantCards(j.card(back.key, 2))
		finish(back, upgraded)

		upgraded.replace(current)
		upgraded.wantAsk(back.naming("bob"), "taken")
		upgraded.wantCards()
	})
}
