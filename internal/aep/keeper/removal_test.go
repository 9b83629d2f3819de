package keeper_test

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/aep/keeper"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

func (n *node) delete(session string) {
	n.t.Helper()
	wantEqual(n.t, "deletion", read(n.send("admin", "DELETE /sessions?session="+session, "")).Status, "200")
}

// secrets counts the records and stored events that have a text of the tests.
func (n *node) secrets() (count int) {
	for _, s := range n.stored() {
		count += min(strings.Count(string(s.Data), "SECRET"), 1)
	}
	for _, e := range n.log() {
		count += min(strings.Count(e.text, "SECRET"), 1)
	}
	return count
}

// askInEachState returns the questions open, answered, taken and denied of the session job.
func (n *node) askInEachState() []event {
	all := []event{n.open("open"), n.allowed("answered"), n.allowed("taken"), n.open("denied")}
	n.want("taken", "allow by ada", repeatable)
	n.command("ada", answerTo(all[3], object{"option": "deny", "text": "SECRET"}), "accepted")
	n.pass(5 * time.Second)
	return all
}

func (n *node) wantDeleted(questions []event) {
	n.t.Helper()
	wantEqual(n.t, "texts", n.secrets(), 0)
	n.want("open", "withdrawn")
	n.want("answered", "withdrawn")
	n.want("taken", "void", repeatable)
	n.want("taken", "taken")
	n.want("denied", "deny by ada")
	n.command("ada", allow(questions[0]), "no-route")
	wantEqual(n.t, "the waking event", n.events("open")[0].Reason, "withdrawn")
	wantEqual(n.t, "events of an ended question", len(n.events("taken")), 0)
	for _, s := range n.stored() {
		r, err := keeper.Decode(s)
		n.check(err)
		if r.Key == "taken" && (r.State != keeper.Taken || r.Answer.By != "ada" || r.Ended.IsZero()) {
			n.t.Errorf("the record has lost its outcome: %s", s.Data)
		}
	}
}

// Covers R5026.
func TestADeletionBlanksTheQuestionsOfEitherSession(t *testing.T) {
	for _, isOlder := range []bool{false, true} {
		for _, isAsker := range []bool{false, true} {
			t.Run("", func(t *testing.T) {
				withNode(t, func(t *testing.T, n *node) {
					questions := n.askInEachState()
					elsewhere := object{"session": "job2", "data": permission("Pay?")}
					n.allowed("elsewhere", elsewhere)
					n = n.restart(&file{isOlder: isOlder})
					if isAsker {
						n.delete("job")
					} else {
						for _, q := range questions {
							n.delete(q.Session)
						}
					}
					if isOlder {
						n = n.restart(&file{})
					}
					n.wantDeleted(questions)
					n.want("elsewhere", "allow by ada", elsewhere)

					n.allowed("later")
					n.pass(time.Minute)
					n = n.restart(&file{})
					n.want("later", "allow by ada")
				})
			})
		}
	}
}

// Covers R5026.
func TestADeletionCountsEachRecordOnce(t *testing.T) {
	withNode(t, func(t *testing.T, n *node) {
		n.askInEachState()
		for _, revisits := range []bool{true, false} {
			n.file.revisits.Store(revisits)
			wantParts(t, read(n.send("admin", "DELETE /sessions?session=job", "")).Body, `"kept_questions":4,`)
		}
	})
}

// Covers R5026.
func TestADeletionThatIsStoredAfterItsTimeoutIsApplied(t *testing.T) {
	withNode(t, func(t *testing.T, n *node) {
		questions := n.askInEachState()
		n.file.stalls.Store(true)
		w := n.send("admin", "DELETE /sessions?session=job", "")
		for range 60 {
			n.pass(time.Second)
		}
		wantEqual(t, "the response", read(w).Status, "503")
		n.wantDeleted(questions)
	})
}

// Covers R5026.
func TestADeletionOnAnOlderNodeIsAppliedAtOnce(t *testing.T) {
	withNode(t, func(t *testing.T, n *node) {
		n.stop()
		n = start(t, n.path, &file{}, 100*time.Millisecond)
		questions := n.askInEachState()
		start(t, n.path, &file{isOlder: true}, time.Hour).delete("job")
		n.pass(time.Second)
		n.wantDeleted(questions)
	})
}

func TestOnlyAFailedReviewOfAFleetThatStaysIsLogged(t *testing.T) {
	withNode(t, func(t *testing.T, n *node) {
		var log relaytest.LogBuffer
		n.Hub.Log = slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelWarn}))
		n.open("k", object{"timeout_ms": 60_000})
		n.pass(59 * time.Second)
		erased := make(chan struct{})
		n.file.afterRead.Store(new(func() { <-erased }))
		n.pass(time.Second)
		wantEqual(t, "erasure", read(n.send("plain", "DELETE /fleets?fleet=blue", "")).Status, "200")
		close(erased)
		n.pass(time.Second)
		wantEqual(t, "the log", log.String(), "")

		n.open("k")
		n.file.losesAcks.Store(true)
		n.pass(2 * time.Second)
		wantParts(t, log.String(), "cannot bring a kept question up to date")
	})
}

func TestAFailedDeletionIsLoggedUnlessTheRelayStops(t *testing.T) {
	for _, stops := range []bool{false, true} {
		t.Run(fmt.Sprint(stops), func(t *testing.T) {
			withNode(t, func(t *testing.T, n *node) {
				var log relaytest.LogBuffer
				n.Hub.Log = slog.New(slog.NewTextHandler(&log, nil))
				n.open("k")
				n.pass(time.Minute)
				damaged := n.stored()[0]
				damaged.Data = []byte("?")
				_, err := n.file.Log.Records().Swap(t.Context(), damaged)
				n.check(err)
				if stops {
					n.Store.Shut()
				}
				n.Keeper.OnDeletion("blue", "job")
				n.pass(time.Second)
				wantEqual(t, "a warning", strings.Contains(log.String(), "cannot apply a deletion"), !stops)
			})
		})
	}
}

// Covers R5027.
func TestAnErasureRemovesOnlyItsFleetsRecords(t *testing.T) {
	for _, isOlder := range []bool{false, true} {
		t.Run("", func(t *testing.T) {
			withNode(t, func(t *testing.T, n *node) {
				n.askInEachState()
				n.wantAs("red", "open", "open")
				earlier := n.stored()[0]
				n = n.restart(&file{isOlder: isOlder})
				wantEqual(t, "erasure", read(n.send("plain", "DELETE /fleets?fleet=blue", "")).Status, "200")
				wantEqual(t, "records", len(n.stored()), 1)

				// As a cluster has it after an older node's erasure, or a write that was under way.
				earlier.Revision = 0
				_, err := n.file.Log.Records().Swap(t.Context(), earlier)
				n.check(err)
				if isOlder {
					n = n.restart(&file{})
				}
				n.pass(time.Second)
				wantEqual(t, "records after a late write", len(n.stored()), 1)
				stats := n.Keeper.Stats()
				wantEqual(t, "live questions", stats.Open+stats.Answered, 1)
				n.allowed("answered")
				n = n.restart(&file{})
				n.want("answered", "allow by ada")
			})
		})
	}
}

// Covers R5027.
func TestAFleetWithOnlyRecordsIsKnown(t *testing.T) {
	withNode(t, func(t *testing.T, n *node) {
		n.askInEachState()
		all := n.stored()
		n.stop()
		n = start(t, n.path+"-other", &file{}, time.Hour)
		for _, s := range all {
			s.Revision = 0
			if !s.Live {
				_, err := n.file.Log.Records().Swap(t.Context(), s)
				n.check(err)
			}
		}
		for until, want := range map[time.Time]string{time.Now(): "the records of kept questions", time.Now().Add(-time.Hour): ""} {
			place, err := n.Surface.FindFleet("blue", until)
			n.check(err)
			wantEqual(t, "place", place, want)
		}
		n = n.restart(&file{})
		n.delete("job")
		wantEqual(t, "texts", n.secrets(), 0)
		wantEqual(t, "an unknown fleet", read(n.send("plain", "DELETE /fleets?fleet=green", "")).Status, "409")
		wantEqual(t, "erasure", read(n.send("plain", "DELETE /fleets?fleet=blue", "")).Status, "200")
		wantEqual(t, "records", len(n.stored()), 0)
	})
}

// Covers R5026.
func TestTheQuestionsOfADeletedSessionShareTheirCommits(t *testing.T) {
	withNode(t, func(t *testing.T, n *node) {
		const count = 300
		for i := range count {
			n.want(fmt.Sprint("k", i), "open")
		}
		n.pass(time.Minute)
		reads, appends := n.file.reads.Load(), n.file.appends.Load()
		w := n.send("admin", "DELETE /sessions?session=job", "")
		n.pass(time.Minute)
		wantParts(t, w.Text(), `"kept_questions":300`)
		wantEqual(t, "reads", n.file.reads.Load(), reads)
		wantEqual(t, "commits: the marker, and two for each page", n.file.appends.Load()-appends, 7)
		log := n.log()
		wantEqual(t, "events, those of the withdrawals", len(log), 2*count)
		wantEqual(t, "a text in the log", strings.Contains(fmt.Sprint(log), "SECRET"), false)
		wantEqual(t, "the keeper is idle", n.Keeper.IsIdle(), true)
	})
}

func TestAStartReadsTheChargesOfAllFleetsOnce(t *testing.T) {
	withNode(t, func(t *testing.T, n *node) {
		n.want("k", "open")
		n = n.restart(&file{})
		alone := n.file.charges.Load()
		n.wantAs("red", "k", "open")
		n = n.restart(&file{})
		wantEqual(t, "reads with a second fleet", n.file.charges.Load(), alone)
	})
}
