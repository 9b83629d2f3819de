package keeper_test

import (
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/aep/keeper"
	"github.com/sluice-relay/sluice/internal/auth"
)

const replaced = "resolved:replaced started requested:replaced"

func from(names ...string) object { return object{"from": names} }

// card returns a question's latest attention.requested.
func (n *node) card(key string) event {
	requests := slices.DeleteFunc(n.events(key), func(e event) bool { return e.Type != "attention.requested" })
	return requests[len(requests)-1]
}

func (n *node) recordLog() *strings.Builder {
	var log strings.Builder
	n.Hub.Log = slog.New(slog.NewTextHandler(&log, nil))
	return &log
}

// Covers R5021, R5029.
func TestARoundHandsTheQuestionOverAndWakesNobody(t *testing.T) {
	withNode(t, func(t *testing.T, n *node) {
		log := n.recordLog()
		first := n.open("k", from("ada", "phone"))
		expires := n.want("k", "open", from("phone", "ada", "ada")).Expires
		n.wantEvents("k", "")
		wantEqual(t, "the expiry", n.want("k", "open", from("bob", "phone"), brief).Expires, expires)
		n.wantEvents("k", replaced)
		second := n.card("k")
		wantEqual(t, "the cause", second.Cause, first.ID)
		wantParts(t, second.text, `"for":["bob","phone"]`, `"sluicenamed":"[\"bob\"]"`, `"sluicekept":true`)
		wantParts(t, n.events("k")[2].text, `"sluicekept":false`, `"subject":"`+first.ID)
		wantParts(t, n.row(second), `"open_questions":1`, second.ID, `"connected":true`)
		wantEqual(t, "open questions", n.Keeper.Stats().Open, 1)

		n.command("bob", allow(first), "question-closed")
		n.command("ada", allow(second), "not-asked")
		n.command("bob", allow(second), "accepted")
		n.want("k", "allow by bob", from("bob"))
		n.want("k", "taken", from("bob"))
		wantNone(t, log.String(), "no longer counts")

		n.open("narrowed")
		n.want("narrowed", "open", from("ada"))
		wantNone(t, n.card("narrowed").text, "sluicenamed")
		n.command("ada", allow(n.card("narrowed")), "accepted")
		n.want("narrowed", "allow by ada")
	})
}

// Covers R5029.
func TestARoundSetsAnAllowAsideForGood(t *testing.T) {
	withNode(t, func(t *testing.T, n *node) {
		log := n.recordLog()
		command := allow(n.open("k", from("ada")))
		n.command("ada", command, "accepted")
		n.want("k", "open", from("bob"))
		n.wantEvents("k", "accepted answered resolved:set-aside started requested:set-aside")
		wantParts(t, log.String(), "no longer counts", "from lacks its approver", "key=k by=ada")
		n.want("k", "open", from("ada", "bob"))
		n.command("ada", command, "question-closed")
		n.command("ada", allow(n.card("k")), "accepted")
		n.want("k", "allow by ada", from("ada", "bob"))
		wantEqual(t, "log lines", strings.Count(log.String(), "no longer counts"), 1)
	})
}

// Covers R5029.
func TestARoundsListComesBackOnlyLater(t *testing.T) {
	withNode(t, func(t *testing.T, n *node) {
		n.open("k", from("ada"))
		for range 30 { // two workers that wait
			n.want("k", "open", from("bob"))
			n.want("k", "open", from("ada"))
			n.pass(20 * time.Second)
		}
		n.wantEvents("k", replaced)
		n.want("k", "open", from("ada"))
		n.wantEvents("k", replaced+" "+replaced)
		n.command("ada", allow(n.card("k")), "accepted")
		n.want("k", "held", from("bob"))
		n.want("k", "allow by ada", from("ada"))
	})
}

// Covers R5029, R5051.
func TestARoundIsOneOfEightAndAnAnswerIsForgottenLast(t *testing.T) {
	withNode(t, func(t *testing.T, n *node) {
		n.allowed("k", from("ada"))
		for _, want := range []int{9, 17} {
			for i := range 30 {
				n.want("k", "open", from("bob", fmt.Sprint("clerk", want, i)))
			}
			listed := n.list("bob", "")[0]
			wantEqual(t, "rounds, and those kept", fmt.Sprint(listed.Rounds, len(listed.Earlier)), fmt.Sprint(want, 8))
			n.pass(10 * time.Minute)
		}

		n.allowed("slow", from("ada"))
		for i := range 20 {
			n.want("slow", "open", from(fmt.Sprint("clerk", i)))
			n.pass(time.Hour)
		}
		wantEqual(t, "the oldest round", n.list("bob", "key=slow")[0].Earlier[0].By, "ada")
	})
}

// Covers R5015, R5029.
func TestARoundWidensNothingForOtherCalls(t *testing.T) {
	withNode(t, func(t *testing.T, n *node) {
		q := n.open("k", from("ada"))
		n.want("k", "open")
		n.command("bob", allow(q), "not-asked")
		n.want("k", "open", from("bob"))
		n.command("bob", allow(n.card("k")), "accepted")
		n.want("k", "differs")
		n.want("k", "allow by bob", from("bob"), repeatable) // a program with the worker's grant, and its accomplice
		n.want("k", "differs", from("ada"), repeatable)

		n.load(true, nil)
		n.wantAs("ada/adapter", "owned", "open")
		n.wantAs("ada/adapter", "owned", "open", from("bob"))
		n.wantEvents("owned", "")
		n.command("ada", allow(n.card("owned")), "accepted")
		n.wantAs("ada/adapter", "owned", "differs", from("bob"))
		n.wantAs("ada/adapter", "owned", "allow by ada")
	})
}

// Covers R5029.
func TestARoundLeavesEveryEndFinal(t *testing.T) {
	withNode(t, func(t *testing.T, n *node) {
		old := map[string]event{}
		for _, key := range []string{"denied", "stopped", "expired"} {
			old[key] = n.open(key, from("ada"), brief)
			n.want(key, "differs", from("bob"), object{"data": permission("Refund 9000 euros?")})
			n.wantEvents(key, "")
			n.want(key, "open", from("bob"))
		}
		n.command("ada", deny(old["denied"]), "question-closed")
		n.command("bob", deny(old["denied"]), "accepted")
		n.command("ada", stop(old["stopped"]), "accepted")
		n.pass(20 * time.Minute)
		for key, want := range map[string]string{"denied": "deny by bob", "stopped": "withdrawn", "expired": "expired"} {
			n.want(key, want, from("phone"), repeatable)
		}
		n.wantEvents("expired", replaced+" timeout ended")
	})
}

// Covers R5029.
func TestARoundFollowsARevokedApproverOnlyAtACall(t *testing.T) {
	withNode(t, func(t *testing.T, n *node) {
		log := n.recordLog()
		for _, key := range []string{"expired", "asked", "unasked", "taken"} {
			n.allowed(key)
		}
		n.command("bob", allow(n.open("bob's")), "accepted")
		n.command("ada", deny(n.open("denied")), "accepted")
		n.want("taken", "allow by ada", repeatable)
		n.load(false, map[string]string{"ada": grants["ada"] + "\nexpires = 1999-01-01T00:00:00Z"})
		n.want("expired", "allow by ada")

		n.load(false, map[string]string{"ada": grants["ada"] + "\ntoken = 't-invited-again'"})
		n.want("asked", "held")
		n.pass(2 * time.Minute)
		old := n.card("asked")
		n.want("asked", "open")
		n.wantEvents("asked", "accepted answered resolved:revoked started requested:revoked")
		n.command("bob", allow(old), "question-closed") // although its digest fits
		wantParts(t, log.String(), "token is revoked", "key=asked by=ada")
		n.wantEvents("unasked", "accepted answered")
		n.load(false, nil)
		n.want("asked", "open")
		n.want("unasked", "allow by ada")
		n.load(false, map[string]string{"ada": ""})
		n.want("bob's", "allow by bob")
		n.want("denied", "deny by ada")
		n.want("taken", "allow by ada", repeatable)
	})
}

// Covers R5029.
func TestARoundNeverFollowsAMissingAccessFile(t *testing.T) {
	withNode(t, func(t *testing.T, n *node) {
		access, err := auth.ParseAccess("access.toml", []byte("[[grant]]\nname = 'ada'\ntoken = 't-ada'\nmay = ['observe', 'control']\n"))
		n.check(err)
		load := func(access *auth.Access, plain ...string) {
			_, err := n.Config.Auth.Load(plain, access)
			n.check(err)
		}
		load(access, "t-plain", "t-plain2")
		for key, approver := range map[string]string{"listed": "ada", "plain": "plain2"} {
			n.wantAs("plain", key, "open")
			n.command(approver, allow(n.card(key)), "accepted")
		}
		load(nil, "t-plain")
		n.pass(time.Hour)
		n.wantAs("plain", "listed", "held")
		n.wantAs("plain", "plain", "open")
		load(access, "t-plain")
		n.wantAs("plain", "listed", "allow by ada")
	})
}

// Covers R5021, R5029.
func TestARoundLosesNoEventInACrash(t *testing.T) {
	withNode(t, func(t *testing.T, n *node) {
		q := n.open("k", from("ada"))
		n.file.losesAcks.Store(true)
		n.command("ada", allow(q), "unconfirmed") // its events are owed
		n.want("k", "503", from("bob"))           // and so are those of the next round
		n = n.restart(&file{})
		n.wantEvents("k", "accepted answered resolved:set-aside started requested:set-aside")
		n.command("ada", allow(q), "question-closed")
	})
}

// Covers R5026, R5029.
func TestADeletionBlanksEveryRound(t *testing.T) {
	withNode(t, func(t *testing.T, n *node) {
		n.allowed("k", from("ada"))
		n.want("k", "open", from("bob"))
		n.send("admin", "DELETE /sessions?session=job", "")
		n.pass(5 * time.Second)
		n.want("k", "withdrawn", from("ada", "bob"))
		wantNone(t, string(n.stored()[0].Data)+fmt.Sprint(n.log()), "SECRET")
	})
}

// Covers R5018, R5029.
func TestAVoidAllowIsLogged(t *testing.T) {
	withNode(t, func(t *testing.T, n *node) {
		log := n.recordLog()
		n.allowed("allowed")
		n.open("open")
		n.pass(time.Minute)
		for _, s := range n.stored() {
			next, _, err := keeper.Voided(s, time.Now())
			n.check(err)
			_, err = n.file.Log.Records().Swap(t.Context(), next)
			n.check(err)
		}
		n.pass(5 * time.Second)
		wantParts(t, log.String(), "it is void", "key=allowed by=ada")
		wantNone(t, log.String(), "key=open")
	})
}
