package keeper_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/keeper"
	"github.com/sluice-relay/sluice/internal/aep/summary"
	"github.com/sluice-relay/sluice/internal/testrig/aeptest"
)

// Covers R5020.
func TestOnlyTheRelayUsesAQuestionsSession(t *testing.T) {
	withNode(t, func(t *testing.T, n *node) {
		unused := aep.KeptPrefix + strings.Repeat("a", aep.KeptDigits)
		for session, want := range map[string]string{n.open("k").Session: "403", unused: "403", unused + "a": "202", aep.KeptPrefix + "1": "202"} {
			for _, who := range []string{"ci", "plain"} {
				wantEqual(t, session, n.publish(who, aeptest.StartOf("a", session)), want)
				w := n.SocketWith("t-"+who, aeptest.HelloClaiming("a", session))
				wantEqual(t, "a claim on "+session, n.Surface.Counters().Claims == 1, want == "202")
				w.Reset()
				n.Run()
			}
		}
	})
}

// Covers R5021.
func TestEveryEventNamesItsAskerAndKey(t *testing.T) {
	withNode(t, func(t *testing.T, n *node) {
		n.allowed("k", object{"attributes": object{"sluiceproject": "shop", "tries": 3, "sluicekey": "forged", "sluiceby": "forged", "run": "forged"}})
		n.want("k", "allow by ada")
		n.open("late", brief)
		n.pass(time.Minute)
		wantEqual(t, "an ordinary answer", n.publish("ci", aeptest.SentBy("refunds", "job", "attention.answered")), "202")
		for i, e := range n.events("k") {
			wantParts(t, e.text, `"sluiceasker":"job"`, `"sluiceproject":"shop"`, `"tries":3`, `"agent":"refunds"`)
			wantEqual(t, "position", e.Seq, i)
			wantEqual(t, "has a forged attribute", strings.Contains(e.text, "forged"), false)
			wantEqual(t, "names its sender", e.By == "ada", i >= 2 && i <= 4)
		}
		wake, err := aep.ParseFilter([]byte(`{"sluicekept":true,"type":["attention.answered","attention.resolved","attention.timeout"]}`))
		n.check(err)
		var woken []string
		for _, e := range n.log() {
			if wake.Match(aeptest.Parsed(t, e.text)) {
				woken = append(woken, e.Key+" "+e.Type)
			}
		}
		wantEqual(t, "wake-ups", fmt.Sprint(woken), "[k attention.answered k attention.resolved late attention.timeout]")
	})
}

// Covers R5021.
func TestEventsFollowAWriteThatNobodyHasSeenSucceed(t *testing.T) {
	withNode(t, func(t *testing.T, n *node) {
		q := n.open("k")
		n.file.losesAcks.Store(true)
		n.command("ada", allow(q), "unconfirmed")
		n.file.losesAcks.Store(false)
		n.wantEvents("k", "")
		n.pass(5 * time.Second)
		n.wantEvents("k", "accepted answered")

		n.file.losesAcks.Store(true)
		n.want("k", "503")
		n = n.restart(&file{})
		n.wantEvents("k", "accepted answered resolved ended")
		r, err := keeper.Decode(n.stored()[0])
		n.check(err)
		for i, e := range n.events("k") {
			wantEqual(t, "bytes", string(r.Events()[i]), e.text)
		}
	})
}

func TestAKeeperIsIdleWithoutLiveQuestions(t *testing.T) {
	withNode(t, func(t *testing.T, n *node) {
		wantEqual(t, "idle at first", n.Keeper.IsIdle(), true)
		n.allowed("k")
		stats := n.Keeper.Stats()
		wantEqual(t, "figures", stats, keeper.Stats{Answered: 1, UsedBytes: stats.UsedBytes, BudgetBytes: 1 << 30})
		n.want("k", "allow by ada")
		n.pass(10 * time.Second)
		wantEqual(t, "idle again", n.Keeper.IsIdle(), true)
		wantEqual(t, "writes for a question, its answer, the take and one note", n.file.swaps.Load(), 4)
		n = n.restart(&file{})
		wantEqual(t, "idle after a start", n.Keeper.IsIdle() && n.file.reads.Load() == 0, true)
	})
}

// Covers R5023.
func TestALiveQuestionKeepsItsRowButNotItsBuffer(t *testing.T) {
	withNode(t, func(t *testing.T, n *node) {
		answered, open, ended := n.allowed("answered"), n.open("open"), n.open("ended")
		n.withdraw("ci", "ended")
		wantEqual(t, "connected after the end", strings.Contains(n.row(ended), `"connected"`), false)
		n = n.restart(&file{})
		n.pass(time.Minute)
		n.JoinAs("ci", aeptest.StartOf("a", "silent")) // a newer session that is claimed
		n.Elapse(0)
		for i := range 10 {
			n.open(fmt.Sprint("k", i))
		}
		wantEqual(t, "has a buffer", n.Hub.Find("blue").FirstEvent(open.Session) != nil, false)
		n.pass(25 * time.Hour)
		for _, q := range []event{open, answered} {
			wantParts(t, n.row(q), `"connected":true`, `"parent":"job"`, `"commands":["control.attention.respond","control.cancel"]`)
			wantEqual(t, "stale", strings.Contains(n.row(q), "stale"), false)
		}
		wantEqual(t, "the silent session's row", n.row(event{Session: "silent"}), "")
		n.wantEvents("open", "")
		n.command("ada", allow(open), "accepted")
	})
}

// Covers R5023.
func TestQuestionsAndOtherSessionsDoNotEvictEachOther(t *testing.T) {
	withNode(t, func(t *testing.T, n *node) {
		const limit = 10 // of the rig
		hasBuffer := func(session string) bool { return n.Hub.Find("blue").FirstEvent(session) != nil }
		for i := range limit {
			n.publish("ci", aeptest.StartOf("a", fmt.Sprint("s", i)))
		}
		var questions []event
		for i := range 6 * limit {
			questions = append(questions, n.open(fmt.Sprint("k", i)))
		}
		n.command("ada", allow(questions[0]), "accepted") // its session returns
		n.want("k0", "allow by ada")
		n.pass(time.Minute)
		n.wantEvents("k0", "accepted answered resolved ended")
		for _, when := range []string{"before a restart", "after a restart"} {
			for i := range limit {
				wantEqual(t, fmt.Sprint("the buffer of s", i, " ", when), hasBuffer(fmt.Sprint("s", i)), true)
			}
			wantEqual(t, "buffers "+when, n.Hub.Find("blue").Buffers.Sessions(), 2*limit)
			wantParts(t, n.row(questions[1]), "Refund SECRET euros?", `"connected":true`)
			n = n.restart(&file{})
		}
		for i := range limit {
			n.publish("ci", aeptest.StartOf("a", fmt.Sprint("later", i)))
		}
		wantEqual(t, "the buffer of an old session", hasBuffer("s0"), false)
		wantEqual(t, "the buffer of a recent question", hasBuffer(questions[len(questions)-1].Session), true)
	})
}

// Covers R5023.
func TestAnEvictedCardIsPublishedAgain(t *testing.T) {
	withNode(t, func(t *testing.T, n *node) {
		q := n.open("k")
		evict := func() { n.Hub.Find("blue").Summaries.Delete(q.Session, summary.Place{}) }
		evict()
		n.pass(10 * time.Second)
		wantParts(t, n.row(q), "Refund SECRET euros?", `"connected":true`)
		wantEqual(t, "bytes", n.events("k")[3].text, q.text)
		// returns counts how often the card comes back, if it is evicted again at once.
		returns := func(within time.Duration) (count int) {
			for range within / (5 * time.Second) {
				evict()
				n.pass(5 * time.Second)
				if n.row(q) != "" {
					count++
				}
			}
			return count
		}
		wantEqual(t, "returns in the first minute of a crowd", returns(time.Minute), 3)
		returns(20 * time.Minute)
		wantEqual(t, "returns in its later hour", returns(time.Hour), 6)
		n.pass(time.Hour)
		wantEqual(t, "returns in the first minute of the next crowd", returns(time.Minute), 4)
	})
}

// Covers R5023.
func TestAnOpenQuestionsTextOutlastsItsEvents(t *testing.T) {
	withNode(t, func(t *testing.T, n *node) {
		q := n.open("k", object{"data": permission("SECRET " + strings.Repeat("step ", 4000))})
		page := func(who string) string { return read(n.send(who, "GET /sessions/events?session="+q.Session, "")).Body }
		wantEqual(t, "copies beside the stored one", strings.Count(page("ada"), "SECRET"), 1)
		n.pass(time.Minute)
		n = n.restart(&file{maxBytes: 100_000})
		for i := range 30 {
			n.open(fmt.Sprint("later", i), object{"data": permission(strings.Repeat("x", 30_000))})
		}
		wantEqual(t, "events in the history", len(n.events("k")), 0)
		wantEqual(t, "the buffer", n.Hub.Find("blue").FirstEvent(q.Session), nil)
		wantParts(t, page("ada"), q.text)
		wantParts(t, page("phone"), q.ID)
		for _, who := range []string{"phone", "narrow", "red"} {
			wantEqual(t, "the text for "+who, strings.Contains(page(who), "SECRET"), false)
		}
		n.withdraw("ci", "k")
		wantEqual(t, "the text after the end", strings.Contains(page("ada"), "SECRET"), false)
	})
}

// A cluster's bucket can be down while its log works. Covers R5023.
func TestSlowRecordsDelayOnlyTheEventsThatNeedThem(t *testing.T) {
	withNode(t, func(t *testing.T, n *node) {
		unbuffered := n.open("first")
		var buffered event
		for i := range 10 {
			buffered = n.open(fmt.Sprint("k", i))
		}
		n.publish("ci", aeptest.StartOf("a", "ordinary"))
		n.pass(time.Minute)
		get := func(session string) *aeptest.Wire { return n.send("ada", "GET /sessions/events?session="+session, "") }

		reads := n.file.reads.Load()
		wantParts(t, get(buffered.Session).Text(), buffered.text)
		wantEqual(t, "reads for a question that has its buffer", n.file.reads.Load(), reads)

		n.file.afterRead.Store(new(func() { time.Sleep(time.Second) }))
		slow := get(unbuffered.Session)
		wantEqual(t, "the response during the read", slow.Text(), "")
		wantParts(t, get("ordinary").Text(), "session.started")
		n.pass(time.Second)
		wantParts(t, slow.Text(), unbuffered.text)
	})
}

// version1 is a record as it was first stored.
const version1 = `{"v":1,"state":"taken","session":"job","key":"k","nonce":"N","asker":"plain","boot":"B","batch":1,"agent":"a","capture":"full",` +
	`"attributes":{"x":1},"owner":"ada","from":["ada"],"data":{"kind":"input","prompt":"Which?"},"digest":"d","asked":"2026-01-01T00:00:00Z",` +
	`"expires":"2026-01-04T00:00:00Z","answer":{"by":"ada","at":"2026-01-02T00:00:00Z","command":"h","cause":"c","seq":2,"text":"this"},` +
	`"ended":"2026-01-03T00:00:00Z","taker":"t","repeatable":true,"next_seq":6,"end_seq":4,"sent":3}`

// Covers R5028.
func TestARecordKeepsItsFormatAndItsName(t *testing.T) {
	withNode(t, func(t *testing.T, n *node) {
		wantEqual(t, "session", n.open("k").Session, "sluice-question-af8281056f61b939b20b1a23b79646e02d226bc1ce35336b")
		s := n.stored()[0]
		s.Data = []byte(version1)
		r, err := keeper.Decode(s)
		n.check(err)
		wantEqual(t, "record", encode(r), version1)
	})
}

// Covers R5028.
func TestAnUnreadableRecordIsNoUnknownKey(t *testing.T) {
	withNode(t, func(t *testing.T, n *node) {
		q := n.open("k")
		good := string(n.stored()[0].Data)
		for _, data := range []string{"{", "{}", strings.Replace(good, `"v":1`, `"v":2`, 1), strings.Replace(good, `"open"`, `"answered"`, 1), good} {
			s := n.stored()[0]
			s.Data = []byte(data)
			_, err := n.file.Log.Records().Swap(t.Context(), s)
			n.check(err)
			if data != good {
				n.want("k", "503")
				n.command("ada", allow(q), "unavailable")
			}
		}
		n.want("k", "open")
	})
}

func TestVoidedEndsOnlyALiveRecord(t *testing.T) {
	withNode(t, func(t *testing.T, n *node) {
		n.allowed("k")
		n.command("ada", deny(n.open("denied")), "accepted")
		var voided []history.Stored
		for _, s := range n.stored() {
			next, changed, err := keeper.Voided(s, time.Now())
			n.check(err)
			if changed {
				voided = append(voided, next)
			}
		}
		wantEqual(t, "voided", len(voided), 1)
		_, err := n.file.Log.Records().Swap(t.Context(), voided[0])
		n.check(err)
		n.pass(5 * time.Second)
		n.wantEvents("k", "accepted answered resolved:void ended")
	})
}
