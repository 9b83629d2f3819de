package keeper_test

import (
	"bytes"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/aep/history/historystore"
	"github.com/sluice-relay/sluice/internal/aep/keeper"
	"github.com/sluice-relay/sluice/internal/testrig/aeptest"
)

var (
	shop       = object{"attributes": object{"sluiceproject": "shop"}}
	repeatable = object{"repeatable": true}
	brief      = object{"timeout_ms": 10_000}
)

// Covers R5010, R5011.
func TestAnInvalidRequestIsRefusedAndStoresNothing(t *testing.T) {
	withNode(t, func(t *testing.T, n *node) {
		for _, more := range []object{
			{"From": []string{"ada"}},
			{"from": nil},
			{"from": []string{}},
			{"from": []string{"*"}},
			{"from": "ada"},
			{"session": ""},
			{"session": strings.Repeat("s", 1025)},
			{"key": ""},
			{"key": strings.Repeat("k", 257)},
			{"taker": ""},
			{"agent": ""},
			{"capture": "none"},
			{"timeout_ms": -1},
			{"timeout_ms": 90*24*3600*1000 + 1},
			{"wait_ms": 25_001},
			{"data": nil},
			{"data": object{"kind": "permission"}},
			{"data": object{"kind": "form", "prompt": "How much?"}},
			{"data": object{"kind": "input", "prompt": "Which?", "options": []object{{"label": "One"}}}},
			{"data": permission(strings.Repeat("x", keeper.MaxBodyBytes))},
			{"attributes": object{"Project": "shop"}},
			{"attributes": object{"project": object{}}},
		} {
			n.want("k", "400", more)
		}
		valid := bodyOf("KEY")
		for _, body := range []string{"", "null", valid + "x", `{"key":"k",` + valid[1:], strings.Replace(valid, "KEY", `\ud800`, 1)} {
			wantEqual(t, body, read(n.send("ci", "POST /questions", body)).Status, "400")
		}
		n.wantAs("viewer", "k", "403")
		wantEqual(t, "records", len(n.stored()), 0)

		wantEqual(t, "default", time.Until(n.want("k", "open").Expires), 14*24*time.Hour)
		longest := n.want(strings.Repeat("k", 256), "open", object{"timeout_ms": 90 * 24 * 3600 * 1000})
		wantEqual(t, "longest", time.Until(longest.Expires), 90*24*time.Hour)
	})
}

// Covers R5011.
func TestARelayThatCannotKeepQuestionsSaysWhy(t *testing.T) {
	for want, rig := range map[string]*aeptest.Rig{"without a token": aeptest.NewRig(t, 1<<20), "SLUICE_HISTORY": aeptest.NewRightsRig(t)} {
		for _, request := range []string{"POST /questions", "DELETE /questions?session=job&key=k"} {
			rig.Ask(request, "Authorization: Bearer t-plain", "Content-Length: 0").WantResponse(" 400 ", want)
		}
	}
}

// Covers R5012.
func TestAKeyBelongsToItsFleetSessionAndAsker(t *testing.T) {
	withNode(t, func(t *testing.T, n *node) {
		q := n.allowed("k")
		wantEqual(t, "refusal", n.wantAs("other", "k", "403").Body, "another asker has used this key in this session\n")
		wantEqual(t, "withdrawal by another", n.withdraw("other", "k"), "403")
		n.wantAs("red", "k", "open")
		n.want("k", "open", object{"session": "job2"})
		n.want("k", "403", object{"session": q.Session})
		if n.Hub.Find("blue").Knows("job") || n.Surface.Counters().Claims != 0 {
			t.Error("asking has used the asking session")
		}

		n.load(false, map[string]string{"ci": grants["shopper"]})
		n.want("k", "403", shop)
		n.load(false, map[string]string{"ci": "may = ['publish']\ntoken = 't-renewed'"})
		n.wantAs("renewed", "k", "allow by ada")

		n.wantAs("plain", "p", "open")
		n.wantAs("plain2", "p", "open")
		n.wantAs("shopper", "s", "403")
		n.wantAs("shopper", "s", "open", shop)
		wantParts(t, n.wantAs("named", "n", "403").Body, "filter by an attribute")
	})
}

// Covers R5012, R5013, R5022.
func TestTheFirstCallFixesWhoMayAnswer(t *testing.T) {
	withNode(t, func(t *testing.T, n *node) {
		n.load(true, nil)
		n.wantAs("bob/adapter", "early", "open")
		wantEqual(t, "owner of a new session", n.events("early")[1].Owner, "bob")
		wantEqual(t, "owner for a grant without a person", n.open("nobody's").Owner, "")
		wantEqual(t, "start", n.publish("ada/adapter", aeptest.StartOf("refunds", "job")), "202")
		n.wantAs("bob/adapter", "k", "403")
		wantEqual(t, "withdrawal in another's session", n.withdraw("bob/adapter", "early"), "403")

		n.wantAs("ada/adapter", "k", "open", object{"attributes": object{"sluiceunowned": true, "sluiceexclusive": true, "sluiceowner": "bob"}})
		n.wantAs("ada/adapter", "k", "open", object{"from": []string{"bob"}})
		q := n.events("k")[1]
		n.command("bob", allow(q), "unauthorized")
		n.command("ada", allow(q), "accepted")

		n.wantAs("ada/adapter", "from", "open", object{"from": []string{"bob"}})
		n.wantAs("ada/adapter", "from", "open")
		q = n.events("from")[1]
		wantEqual(t, "owner with from", q.Owner, "")
		wantParts(t, string(q.Data), `"for":["bob"]`)
		n.command("ada", allow(q), "not-asked")
		n.command("ada", deny(q), "not-asked")
		n.command("plain", allow(q), "not-asked")
		n.command("bob", allow(q), "accepted")

		n.load(true, map[string]string{"ada": "may = ['publish']"}) // her own new sessions have no owner
		n.wantAs("ada", "stopped", "open")
		wantEqual(t, "owner of the asking session", n.events("stopped")[1].Owner, "ada")
		n.command("bob", stop(n.events("stopped")[1]), "accepted")
	})
}

// Covers R5014.
func TestAnAllowIsHandedOutOnce(t *testing.T) {
	withNode(t, func(t *testing.T, n *node) {
		own := object{"taker": "own"}
		n.allowed("k", brief, repeatable)
		n.want("k", "allow by ada", own)
		n.allowed("again", brief)
		n.want("again", "allow by ada", repeatable)
		n.command("bob", deny(n.open("denied", brief)), "accepted")
		for range 2 {
			n.want("k", "taken")
			n.want("k", "taken", repeatable)
			n.want("k", "allow by ada", own)
			n.want("again", "taken")
			n.want("again", "allow by ada", repeatable)
			n.want("denied", "deny by bob")
			n.want("denied", "deny by bob", object{"from": []string{"ada"}})
			n.pass(time.Minute)
			n = n.restart(&file{})
		}
	})
}

// Covers R5011, R5014.
func TestOnlyTheWriterOfATakeGetsTheAnswer(t *testing.T) {
	withNode(t, func(t *testing.T, n *node) {
		n.allowed("raced")
		n.pass(time.Minute) // so that the record has to be read
		release := make(chan struct{})
		n.file.afterRead.Store(new(func() { <-release }))
		slow := n.send("ci", "POST /questions", bodyOf("raced"))
		n.want("raced", "allow by ada")
		close(release)
		n.Elapse(0)
		wantEqual(t, "the slower call", read(slow).String(), "taken")

		own := object{"taker": "own"}
		n.allowed("k")
		n.file.losesAcks.Store(true)
		n.want("k", "503", own)
		n.file.losesAcks.Store(false)
		n.want("k", "taken")
		n.want("k", "allow by ada", own)
	})
}

// Covers R5015.
func TestAnAnswerCountsOnlyForWhatWasShown(t *testing.T) {
	withNode(t, func(t *testing.T, n *node) {
		with := func(name string, value any) object {
			data := permission("Refund SECRET euros?")
			data[name] = value
			return object{"data": data, "taker": "own"}
		}
		wantDiffers := func() {
			t.Helper()
			n.want("k", "differs", with("prompt", "Refund 9000 euros?"))
			n.want("k", "differs", with("command", object{"start": 0}))
			n.want("k", "differs", with("options", []object{{"id": "allow", "label": "Deny"}, {"id": "deny", "label": "Allow"}}))
		}
		q := n.open("k")
		wantDiffers()
		n.command("ada", allow(q), "accepted")
		for range 2 { // before and after the take
			wantDiffers()
			n.want("k", "allow by ada", with("expires_at", "never"), from("bob", "ada"))
			n.want("k", "differs", from("bob"), object{"taker": "own"})
		}
		n.want("k", "allow by ada", with("for", []string{"bob"}))

		n.allowed("unspent")
		n.want("unspent", "differs", with("prompt", "Refund 9000 euros?"))
		n.want("unspent", "differs", with("prompt", "Refund 9000 euros?"), from("bob"))
		n.want("unspent", "allow by ada")
	})
}

// Covers R5010, R5015.
func TestAnAnswerCountsOnlyForItsBinding(t *testing.T) {
	withNode(t, func(t *testing.T, n *node) {
		shop := object{"binding": "hunter2"}
		n.allowed("k", shop)
		n.want("k", "differs", object{"binding": "another"})
		n.want("k", "differs")
		n.want("k", "allow by ada", shop)
		wantNone(t, n.get("ada", "/questions")+fmt.Sprint(n.log())+string(n.stored()[0].Data), "hunter2")

		n.allowed("of an older asker")
		n.want("of an older asker", "allow by ada", shop)
	})
}

// Covers R5010, R5015.
func TestAnAnswerCountsForNoOtherNumberWithItsDigest(t *testing.T) {
	withNode(t, func(t *testing.T, n *node) {
		account := func(number int64) object {
			data := permission("Pay?")
			data["context"] = object{"account": number}
			return object{"data": data}
		}
		const exact, rounded = 1234567890123456800, 1234567890123456789
		wantParts(t, n.want("k", "400", account(rounded)).Body, "1234567890123456789", "as a string")
		n.allowed("k", account(exact))
		n.want("k", "differs", account(rounded))

		n.pass(time.Minute)
		old := n.stored()[0] // as 1.13 has stored it
		old.Data = bytes.Replace(old.Data, []byte("456800"), []byte("456789"), 1)
		_, err := n.file.Log.Records().Swap(t.Context(), old)
		n.check(err)
		n.want("k", "differs", account(exact))
		n.want("k", "differs", account(rounded-1))
		n.want("k", "allow by ada", account(rounded))
	})
}

// Covers R5016.
func TestAWaitEndsAtAChangeAndTakesNothing(t *testing.T) {
	withNode(t, func(t *testing.T, n *node) {
		waiting := bodyOf("k", object{"wait_ms": 20_000})
		w := n.send("ci", "POST /questions", waiting)
		q := n.events("k")[1]
		n.command("ada", answerTo(q, object{"option": "maybe"}), "invalid")
		n.pass(5 * time.Second)
		reads := n.file.reads.Load()
		n.pass(14 * time.Second)
		wantEqual(t, "response before the end", w.Text(), "")
		wantEqual(t, "reads during the wait", n.file.reads.Load(), reads)
		n.pass(time.Second)
		wantEqual(t, "at the end", read(w).String(), "open")

		w = n.send("ci", "POST /questions", waiting)
		wantEqual(t, "waiters", n.Keeper.Stats().Waiting, 1)
		n.command("ada", allow(q), "accepted")
		wantEqual(t, "at the answer", read(w).String(), "open")
		wantEqual(t, "waiters", n.Keeper.Stats().Waiting, 0)
		n.want("k", "allow by ada")

		w = n.send("ci", "POST /questions", bodyOf("last", object{"wait_ms": 20_000}))
		n.Surface.SealRequests()
		n.Elapse(0)
		wantEqual(t, "at a shutdown", read(w).String(), "open")
	})
}

// Covers R5016, R5021, R5022.
func TestAnyNodeTakesTheAnswerAndWakesTheWorker(t *testing.T) {
	withNode(t, func(t *testing.T, a *node) {
		b := start(t, a.path, &file{}, 10*time.Millisecond)
		w := b.send("ci", "POST /questions", bodyOf("k", object{"wait_ms": 20_000}))
		a.want("other", "open") // its commit reads the file to its end
		a.command("ada", allow(a.events("k")[1]), "accepted")
		b.pass(100 * time.Millisecond)
		wantEqual(t, "the waiter", read(w).String(), "open")
		b.want("k", "allow by ada")
		a.want("k", "taken")
		b.pass(5 * time.Second)
		b.wantEvents("k", "accepted answered resolved ended")
	})
}

// Covers R5017, R5021.
func TestAQuestionExpiresWithoutACall(t *testing.T) {
	withNode(t, func(t *testing.T, n *node) {
		q := n.open("open", brief)
		n.allowed("answered", brief)
		n.allowed("in time", brief)
		n = n.restart(&file{})
		n.pass(10*time.Second - time.Millisecond)
		n.want("open", "open", object{"timeout_ms": 60_000})
		n.want("in time", "allow by ada")
		n.pass(time.Millisecond)
		n.wantEvents("open", "timeout ended")
		n.wantEvents("answered", "accepted answered resolved:expired ended")
		n.want("open", "expired")
		n.want("answered", "expired")
		n.command("ada", allow(q), "question-closed")
	})
}

// Covers R5018.
func TestARestoreRepeatsNoTake(t *testing.T) {
	withNode(t, func(t *testing.T, n *node) {
		n.allowed("k")
		n.open("open")
		n.command("ada", deny(n.open("denied")), "accepted")
		n.pass(2 * time.Second)
		n.stop()
		restored := filepath.Join(filepath.Dir(n.path), "restored.db")
		_, err := historystore.Restore(t.Context(), n.path, restored)
		n.check(err)
		start(t, n.path, &file{}, time.Hour).want("k", "allow by ada")

		n = start(t, restored, &file{}, time.Hour)
		n.wantEvents("open", "resolved:void ended")
		n.want("k", "void")
		n.want("denied", "deny by ada")
	})
}

// Covers R5019.
func TestAWithdrawalEndsOnlyALiveQuestion(t *testing.T) {
	withNode(t, func(t *testing.T, n *node) {
		n.open("open")
		n.allowed("answered")
		n.allowed("taken")
		n.want("taken", "allow by ada")
		n.command("ada", deny(n.open("denied")), "accepted")
		wantEqual(t, "the session's end", n.publish("ci", aeptest.SentBy("refunds", "job", "session.ended")), "202")
		n.want("open", "open")
		for key, want := range map[string]string{"open": "withdrawn", "answered": "withdrawn", "taken": "taken", "denied": "denied", "unknown": "409", "": "400"} {
			for i := range 2 {
				wantEqual(t, fmt.Sprint(key, i), n.withdraw("ci", key), want)
			}
		}
		n.want("answered", "withdrawn")
		n.wantEvents("open", "resolved:withdrawn ended")
		n.want("unknown", "open")
	})
}
