package hub_test

import (
	"testing"

	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/history/historystore"
	"github.com/sluice-relay/sluice/internal/aep/history/historytest"
	"github.com/sluice-relay/sluice/internal/testrig/aeptest"
)

const ownedByAnn = `"sluiceowner":"ann"`

func wantOwner(r *aeptest.Rig, session, want string) {
	r.T.Helper()
	if got := r.Hub.StoredFleet("blue").Summaries.Ownership(session); got.Owner != want || !got.Exists {
		r.T.Errorf("the owner of %s is %q, want %q; it has a summary: %t", session, got.Owner, want, got.Exists)
	}
}

// Covers R1710, R1711.
func TestSessionsFromBeforeTheSettingHaveNoOwner(t *testing.T) {
	r := aeptest.NewRightsRig(t)
	r.LoadPeople(false)
	reader := r.JoinAs("bob", `{"type":"subscribe"}`)
	forged := aeptest.Typed(0, "session.started", ","+ownedByAnn)
	aeptest.WantInOrder(t, r.AnswerToPost("bob-agent", forged), " 202 ")
	reader.WantFrames("without the setting", forged)
	r.LoadPeople(true)
	aeptest.WantInOrder(t, r.AnswerToPost("ann-agent", aeptest.Typed(1, "run.started", ","+ownedByAnn)), " 202 ")
	reader.WantFrames("with the setting", aeptest.Typed(1, "run.started", ""))
	wantOwner(r, "s", "")
}

// Covers R1711, R1713.
func TestASessionHasItsOwnerWhileItsFirstEventWaits(t *testing.T) {
	aeptest.WithHistory(t, func(t *testing.T, r *aeptest.Rig, log *historytest.Memory) {
		r.LoadPeople(true)
		release := log.Hold()
		first := r.StartPost("ann-agent", aeptest.StartOf("a", "s"))
		aeptest.WantInOrder(t, r.AnswerToPost("bob-agent", aeptest.StartOf("a", "s.2")), " 403 ", `belongs to \"ann\"`)
		release()
		first.WantSoon(" 202 ")
	})
}

// Covers R1712.
func TestTheLogDecidesBetweenTwoFirstEvents(t *testing.T) {
	aeptest.WithFile(t, historystore.Config{MaxBytes: 4 << 20}, func(t *testing.T, r *aeptest.FileRig) {
		r.LoadPeople(true)
		for _, text := range []string{aeptest.Typed(0, "attention.requested", ","+ownedByAnn), aeptest.Typed(1, "session.ended", `,"sluiceowner":"bob"`), aeptest.Typed(2, "session.ended", "")} {
			r.Submit(history.Record{Stamp: history.StampedHolder, Fleet: "blue", Session: "s", Text: []byte(text)})
		}
		wantOwner(r.PagingRig.Rig, "s", "ann")
		if row, _ := r.Hub.StoredFleet("blue").Summaries.Row("s"); !row.Waits() {
			t.Error("somebody else has ended the session")
		}
	})
}

// Covers R1710.
func TestANodeReadsEventsUnderTheSettingOfTheirAdmission(t *testing.T) {
	aeptest.WithHistory(t, func(t *testing.T, r *aeptest.Rig, log *historytest.Memory) {
		other := aeptest.NewHistoryRig(t, history.Config{Log: log})
		other.LoadPeople(false)
		r.LoadPeople(true)
		r.StartPost("ann-agent", aeptest.Typed(0, "attention.requested", "")).WantSoon(" 202 ")
		other.StartPost("bob-agent", aeptest.OfSession("forged", aeptest.Typed(0, "session.started", ","+ownedByAnn)), aeptest.Typed(1, "session.ended", "")).WantSoon(" 202 ")
		r.Settle()
		for _, node := range []*aeptest.Rig{r, other} {
			wantOwner(node, "s", "ann")
			wantOwner(node, "forged", "")
			if row, _ := node.Hub.StoredFleet("blue").Summaries.Row("s"); row.Waits() {
				t.Error("an event without the owner's name was left out")
			}
		}
	})
}

// Covers R1711, R1716.
func TestAnOwnerOutlastsMemoryAndARestart(t *testing.T) {
	t.Parallel()
	aeptest.WithFile(t, historystore.Config{MaxBytes: 4 << 20}, func(t *testing.T, r *aeptest.FileRig) {
		r.LoadPeople(true)
		r.StartPost("ann-agent", aeptest.StartOf("a", "s"), aeptest.StartOf("a", "t")).WantSoon(" 202 ")
		r.Export("ann-agent", aeptest.Chats("c", 1, 1)...)
		r.FillSummaries(200)
		r.Restart(t)
		r.LoadPeople(true)
		if r.Hub.StoredFleet("blue").Summaries.Ownership("s").Exists {
			t.Fatal("the summary is still in memory")
		}
		r.StartPost("bob-agent", aeptest.StartOf("a", "new"), aeptest.StartOf("a", "s.2")).WantSoon(" 403 ", `"line":1`, "belongs to")
		r.StartExport("bob-agent", aeptest.Chats("c", 2, 2)...).WantSoon(" 403 ", "belongs to")
		socket := r.JoinAs("bob-agent")
		socket.Say(aeptest.StartOf("a", "t"), aeptest.StartOf("a", "own"), `{"type":"ping"}`)
		r.Settle()
		aeptest.WantInOrder(t, socket.Answers(), "belongs to", "pong")
		wantOwner(r.PagingRig.Rig, "own", "bob")
		r.StartPost("ann", aeptest.SentBy("a", "s.2", "run.started")).WantSoon(" 202 ")
		wantOwner(r.PagingRig.Rig, "s.2", "ann")
	})
}
