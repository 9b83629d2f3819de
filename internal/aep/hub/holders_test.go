package hub_test

import (
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/history/historystore"
	"github.com/sluice-relay/sluice/internal/aep/history/historytest"
	"github.com/sluice-relay/sluice/internal/aep/summary"
	"github.com/sluice-relay/sluice/internal/testrig/aeptest"
)

const (
	exclusive       = `,"sluiceexclusive":true`
	unowned         = `,"sluiceunowned":true`
	isExclusive     = "the session is exclusive"
	beganWithoutIt  = "began without it"
	stillBelongsAnn = `belongs to \"ann\"`
)

var exclusiveQuestion = aeptest.Typed(0, "attention.requested", exclusive)

// deleteFromBlue deletes the session s on this node, and through the log on the others.
func deleteFromBlue(r *aeptest.Rig) {
	r.T.Helper()
	err := r.Store.Delete(r.Hub.StoredFleet("blue"), "s", func(string, error) {})
	if err != nil {
		r.T.Fatal(err)
	}
	r.Settle()
	if ownership(r, "s").Exists {
		r.T.Fatal("the session is not deleted")
	}
}

func ownership(r *aeptest.Rig, session string) summary.Ownership {
	return r.Hub.StoredFleet("blue").Summaries.Ownership(session)
}

func wantWaiting(r *aeptest.Rig, want bool) {
	r.T.Helper()
	if row, _ := r.Hub.StoredFleet("blue").Summaries.Row("s"); row.Waits() != want {
		r.T.Errorf("the session has an open question: %t, want %t", row.Waits(), want)
	}
}

// settledAnswers returns the frames that answer the texts, once the store has them.
func settledAnswers(r *aeptest.Rig, w *aeptest.Wire, texts ...string) string {
	w.Say(texts...)
	r.Settle()
	return w.Answers()
}

// wantResumed wants a grant's control.resume for the session s to reach agent.
func wantResumed(r *aeptest.Rig, grant string, agent *aeptest.Wire) {
	r.T.Helper()
	if got := settledAnswers(r, r.JoinAs(grant), aeptest.ResumeOf("s")); got != "" {
		r.T.Errorf("%s is refused: %s", grant, got)
	}
	aeptest.WantInOrder(r.T, agent.Answers(), aeptest.ResumeOf("s"))
}

func wantResumeRefused(r *aeptest.Rig, grant string, parts ...string) {
	r.T.Helper()
	aeptest.WantInOrder(r.T, settledAnswers(r, r.JoinAs(grant), aeptest.ResumeOf("s")), parts...)
}

// Covers R2520, R2521.
func TestHolderAloneUsesItsSession(t *testing.T) {
	aeptest.WithEitherStore(t, func(t *testing.T, r *aeptest.Rig) {
		r.LoadPeople(true)
		r.SocketWith("t-bob-agent", aeptest.HelloClaiming("x", "s"))
		job := r.JoinAs("blue")
		settledAnswers(r, job, exclusiveQuestion, aeptest.Typed(1, "run.started", ""))
		wantOwner(r, "s", "")
		r.StartPost("bob-agent", aeptest.Typed(2, "session.ended", "")).WantSoon(" 403 ", isExclusive)
		r.StartPost("blue-agent", aeptest.Typed(2, "session.ended", exclusive)).WantSoon(" 403 ", isExclusive)
		aeptest.WantInOrder(t, r.SocketWith("t-bob", aeptest.HelloClaiming("x", "s")).Answers(), "may not claim 1")
		wantResumed(r, "bob", job)
		wantWaiting(r, true)
		r.StartPost("blue", aeptest.Typed(2, "session.ended", "")).WantSoon(" 202 ")
		wantWaiting(r, false)
	})
}

// Covers R4970.
func TestHolderMayWaiveTheOwner(t *testing.T) {
	aeptest.WithEitherStore(t, func(t *testing.T, r *aeptest.Rig) {
		r.LoadPeople(true)
		asker := r.JoinAs("ann-agent")
		settledAnswers(r, asker, aeptest.Typed(0, "session.started", exclusive+unowned), aeptest.Typed(1, "attention.requested", ""))
		wantOwner(r, "s", "")
		wantResumed(r, "bob", asker)
		r.StartPost("bob-agent", aeptest.Typed(2, "session.ended", "")).WantSoon(" 403 ", isExclusive)
		deleteFromBlue(r)
		wantResumeRefused(r, "bob", stillBelongsAnn)
	})
	for name, attributes := range map[string][2]string{
		"not exclusive":       {unowned, unowned},
		"not the first event": {exclusive, exclusive + unowned},
	} {
		t.Run(name, func(t *testing.T) {
			aeptest.WithEitherStore(t, func(t *testing.T, r *aeptest.Rig) {
				r.LoadPeople(true)
				settledAnswers(r, r.JoinAs("ann-agent"), aeptest.Typed(0, "session.started", attributes[0]), aeptest.Typed(1, "run.started", attributes[1]))
				wantOwner(r, "s", "ann")
				wantResumeRefused(r, "bob", stillBelongsAnn)
			})
		})
	}
}

// A request with the same grant may begin the session anew and ask for no owner. The
// waiting socket does not check who answers, so the relay still does.
//
// Covers R2525, R4970.
func TestHolderWaivesTheOwnerOnlyForTheSocketThatAsks(t *testing.T) {
	aeptest.WithEitherStore(t, func(t *testing.T, r *aeptest.Rig) {
		r.LoadPeople(true)
		agent := r.JoinAs("ann-agent")
		settledAnswers(r, agent, exclusiveQuestion)
		deleteFromBlue(r)
		r.StartPost("ann-agent", aeptest.Typed(1, "run.started", exclusive+unowned)).WantSoon(" 202 ")
		r.Settle()
		wantOwner(r, "s", "")
		wantResumeRefused(r, "bob", stillBelongsAnn)

		settledAnswers(r, agent, aeptest.Typed(2, "attention.requested", exclusive+unowned))
		wantResumed(r, "bob", agent)
	})
}

// Covers R2525, R4970.
func TestHolderKeepsItsPersonIfAPlainTokenBeginsTheSessionAnew(t *testing.T) {
	aeptest.WithEitherStore(t, func(t *testing.T, r *aeptest.Rig) {
		r.LoadPeople(true)
		settledAnswers(r, r.JoinAs("ann-agent"), exclusiveQuestion)
		deleteFromBlue(r)
		r.StartPost("plain", aeptest.Typed(1, "run.started", "")).WantSoon(" 202 ")
		wantResumeRefused(r, "bob", stillBelongsAnn)
	})
}

// Covers R2520.
func TestHolderFollowsTheFirstEventOfARequest(t *testing.T) {
	aeptest.WithEitherStore(t, func(t *testing.T, r *aeptest.Rig) {
		r.LoadPeople(true)
		r.StartPost("blue", aeptest.Typed(0, "session.started", exclusive), aeptest.Typed(1, "attention.requested", "")).WantSoon(" 202 ")
		wantWaiting(r, true)
		deleteFromBlue(r)
		r.StartPost("blue", aeptest.Typed(0, "session.started", ""), aeptest.Typed(1, "attention.requested", exclusive)).WantSoon(" 202 ")
		wantWaiting(r, true)
		r.StartPost("bob", aeptest.Typed(2, "run.started", "")).WantSoon(" 202 ")
	})
}

// Covers R2521.
func TestHolderIsKnownWhileItsFirstEventWaits(t *testing.T) {
	aeptest.WithHistory(t, func(t *testing.T, r *aeptest.Rig, log *historytest.Memory) {
		r.LoadPeople(true)
		release := log.Hold()
		first := r.StartPost("blue", exclusiveQuestion)
		aeptest.WantInOrder(t, r.AnswerToPost("bob", aeptest.Typed(1, "session.ended", "")), " 403 ", isExclusive)
		release()
		first.WantSoon(" 202 ")
	})
}

// Covers R2520, R2521.
func TestHolderIsNotMissedInAnOlderSession(t *testing.T) {
	r := aeptest.NewRightsRig(t)
	r.LoadPeople(false)
	aeptest.WantInOrder(t, r.AnswerToPost("blue", aeptest.Typed(0, "session.started", exclusive+`,"sluiceholder":"forged"`)), " 202 ")
	r.LoadPeople(true)
	aeptest.WantInOrder(t, r.AnswerToPost("bob", aeptest.Typed(1, "run.started", "")), " 202 ")
	aeptest.WantInOrder(t, r.AnswerToPost("blue", aeptest.Typed(2, "attention.requested", exclusive)), " 202 ")
	wantWaiting(r, true)
}

// Covers R2522, R2524.
func TestHolderIsDecidedByTheLog(t *testing.T) {
	const ofOne, ofTwo = `,"sluiceholder":"one"`, `,"sluiceholder":"two"`
	aeptest.WithFile(t, historystore.Config{MaxBytes: 4 << 20}, func(t *testing.T, r *aeptest.FileRig) {
		r.LoadPeople(true)
		store := func(stamp history.Stamp, text string) {
			r.Submit(history.Record{Stamp: stamp, Fleet: "blue", Session: "s", Text: []byte(text)})
		}
		store(history.StampedHolder, aeptest.Typed(0, "attention.requested", ofOne))
		store(history.StampedHolder, aeptest.Typed(1, "session.ended", ofTwo))
		store(history.StampedHolder, aeptest.Typed(2, "session.ended", ""))
		wantWaiting(r.PagingRig.Rig, true)
		store(history.StampedOwner, aeptest.Typed(3, "session.ended", "")) // through a node of 1.1.0
		wantWaiting(r.PagingRig.Rig, false)

		deleteFromBlue(r.PagingRig.Rig)
		store(history.StampedHolder, aeptest.Typed(0, "session.started", ""))
		store(history.StampedHolder, aeptest.Typed(1, "attention.requested", ofOne))
		wantWaiting(r.PagingRig.Rig, false)

		deleteFromBlue(r.PagingRig.Rig)
		store(history.StampedOwner, aeptest.Typed(0, "session.started", ofTwo))
		r.StartPost("blue", aeptest.Typed(1, "attention.requested", exclusive)).WantSoon(" 202 ")
		wantWaiting(r.PagingRig.Rig, true)
	})
}

// Covers R2524, R2525.
func TestHolderAndExemptionOutlastMemoryAndARestart(t *testing.T) {
	t.Parallel()
	aeptest.WithFile(t, historystore.Config{MaxBytes: 4 << 20}, func(t *testing.T, r *aeptest.FileRig) {
		r.LoadPeople(false)
		r.StartPost("ann-agent", aeptest.StartOf("a", "s")).WantSoon(" 202 ")
		r.LoadPeople(true)
		r.StartPost("blue", aeptest.OfSession("held", aeptest.Typed(0, "session.started", exclusive))).WantSoon(" 202 ")
		r.StartPost("bob", aeptest.StartOf("a", "open")).WantSoon(" 202 ")
		r.FillSummaries(200)
		r.Restart(t)
		r.LoadPeople(true)
		if ownership(r.PagingRig.Rig, "held").Exists {
			t.Fatal("the summary is still in memory")
		}
		r.StartPost("bob", aeptest.StartOf("a", "held")).WantSoon(" 403 ", isExclusive)
		r.StartPost("blue", aeptest.StartOf("a", "held")).WantSoon(" 202 ")
		r.StartPost("bob", aeptest.StartOf("a", "held")).WantSoon(" 403 ", isExclusive)

		wantResumed(r.PagingRig.Rig, "bob", r.SocketWith("t-ann-agent", aeptest.HelloClaiming("a", "s")))
		r.SocketWith("t-ann-agent", aeptest.HelloClaiming("a", "open"))
		aeptest.WantInOrder(t, settledAnswers(r.PagingRig.Rig, r.JoinAs("bob"), aeptest.ResumeOf("open")), stillBelongsAnn)
	})
}

// Covers R2523.
func TestHolderKeepsADeletedSessionWhileItIsConnected(t *testing.T) {
	for name, connect := range map[string]func(*aeptest.Rig) *aeptest.Wire{
		"by an event": func(r *aeptest.Rig) *aeptest.Wire { return r.JoinAs("blue", exclusiveQuestion) },
		"by hello": func(r *aeptest.Rig) *aeptest.Wire {
			r.StartPost("blue", exclusiveQuestion).WantSoon(" 202 ")
			return r.SocketWith("t-blue", aeptest.HelloClaiming("x", "s"))
		},
	} {
		t.Run(name, func(t *testing.T) {
			aeptest.WithEitherStore(t, func(t *testing.T, r *aeptest.Rig) {
				r.LoadPeople(true)
				job := connect(r)
				r.Settle()
				deleteFromBlue(r)
				r.StartPost("bob-agent", exclusiveQuestion).WantSoon(" 403 ", isExclusive)
				wantResumed(r, "bob", job)
				settledAnswers(r, job, aeptest.Typed(1, "run.started", ""))
				r.StartPost("bob-agent", exclusiveQuestion).WantSoon(" 403 ", isExclusive)

				deleteFromBlue(r)
				job.Send(aeptest.ClientFrame(8, ""))
				r.Pass(time.Minute)
				r.StartPost("bob-agent", exclusiveQuestion).WantSoon(" 202 ")
			})
		})
	}
}

// Covers R2521, R2523.
func TestHolderGetsNoAnswerInASessionThatAnotherNodeHasGivenAway(t *testing.T) {
	aeptest.WithCluster(t, func(c *aeptest.Cluster) {
		for _, n := range c.A.Nodes {
			n.LoadPeople(true)
		}
		job := c.B.JoinAs("blue", exclusiveQuestion)
		c.Pass(time.Second)
		c.WantAnswer("bob", aeptest.Typed(1, "session.ended", ""), isExclusive)
		deleteFromBlue(c.A.Rig)
		c.Pass(time.Second)
		c.A.StartPost("bob", aeptest.Typed(0, "attention.requested", `,"sluiceproject":"staging"`)).WantSoon(" 202 ")
		c.Pass(time.Second)
		c.WantAnswer("ann", aeptest.ResumeOf("s"), "no-route")
		aeptest.WantInOrder(t, job.Answers(exclusiveQuestion), beganWithoutIt)
	})
}

// Covers R2526.
func TestHolderLosesItsClaimWithItsToken(t *testing.T) {
	aeptest.WithEitherStore(t, func(t *testing.T, r *aeptest.Rig) {
		r.LoadPeople(true)
		job := r.JoinAs("blue", exclusiveQuestion)
		aeptest.WantInOrder(t, settledAnswers(r, job, `{"type":"refresh","token":"t-blue"}`), "refreshed")
		wantResumed(r, "bob", job)
		aeptest.WantInOrder(t, settledAnswers(r, job, `{"type":"refresh","token":"t-blue-agent"}`), "refreshed")
		wantResumeRefused(r, "bob", "no-route")
		deleteFromBlue(r)
		wantResumeRefused(r, "bob", `belongs to \"blue\"`)
		r.StartPost("bob", aeptest.StartOf("x", "s")).WantSoon(" 202 ")
	})
}

// Covers R2525.
func TestAdaptersClaimStandsInForTheOwner(t *testing.T) {
	aeptest.WithEitherStore(t, func(t *testing.T, r *aeptest.Rig) {
		r.LoadPeople(true)
		agent := r.SocketWith("t-ann-agent", aeptest.HelloClaiming("a", "s")) // as after a restart
		check := func() {
			t.Helper()
			wantResumeRefused(r, "bob", stillBelongsAnn)
			for _, grant := range []string{"ann", "lead", "plain"} {
				wantResumed(r, grant, agent)
			}
			settledAnswers(r, r.JoinAs("bob"), aeptest.PauseOf("x", "s"))
			aeptest.WantInOrder(t, agent.Answers(), aeptest.PauseOf("x", "s"))
		}
		check()
		settledAnswers(r, agent, aeptest.StartOf("a", "s"))
		deleteFromBlue(r)
		check()
		r.StartPost("bob", aeptest.StartOf("b", "s")).WantSoon(" 202 ")
		wantOwner(r, "s", "")
		check()

		deleteFromBlue(r)
		r.StartPost("bob-agent", aeptest.StartOf("b", "s")).WantSoon(" 202 ")
		wantResumeRefused(r, "bob", "no-route")
	})
}

// Covers R2525.
func TestAdaptersClaimStandsInAfterARestore(t *testing.T) {
	aeptest.WithHistory(t, func(t *testing.T, r *aeptest.Rig, log *historytest.Memory) {
		r.LoadPeople(true)
		r.StartPost("bob", aeptest.StartOf("b", "earlier")).WantSoon(" 202 ")
		r.StartPost("ann-agent", aeptest.StartOf("a", "s")).WantSoon(" 202 ")
		wantOwner(r, "s", "ann")
		log.SetBack(1)
		restored := aeptest.NewHistoryRig(t, history.Config{Log: log})
		restored.LoadPeople(true)
		if !ownership(restored, "earlier").Exists || ownership(restored, "s").Exists {
			t.Fatal("want only the earlier session")
		}
		agent := restored.SocketWith("t-ann-agent", aeptest.HelloClaiming("a", "s"))
		wantResumeRefused(restored, "bob", stillBelongsAnn)
		wantResumed(restored, "ann", agent)
	})
}

// Covers R2525.
func TestAdaptersClaimChangesNothingInAnOlderSession(t *testing.T) {
	aeptest.WithEitherStore(t, func(t *testing.T, r *aeptest.Rig) {
		r.LoadPeople(false)
		agent := r.JoinAs("ann-agent", aeptest.StartOf("a", "s"))
		wantResumed(r, "bob", agent)
		r.LoadPeople(true)
		settledAnswers(r, agent, aeptest.Typed(2, "run.started", ""))
		wantResumed(r, "bob", agent)
	})
}

// Covers R2525.
func TestAdaptersClaimStandsInAcrossNodes(t *testing.T) {
	aeptest.WithCluster(t, func(c *aeptest.Cluster) {
		for _, n := range c.A.Nodes {
			n.LoadPeople(true)
		}
		agent := c.B.JoinAs("ann-agent", aeptest.StartOf("a", "s"))
		c.Pass(time.Second)
		deleteFromBlue(c.C.Rig)
		c.Pass(time.Second)
		c.WantAnswer("bob", aeptest.ResumeOf("s"), stillBelongsAnn)
		c.Send("lead", aeptest.ResumeOf("s"))
		if got := agent.Answers(); strings.Count(got, "control.resume\",\"time") != 1 {
			t.Errorf("want one command: %s", got)
		}
		c.Claimant(c.C, "blue-agent", "x", "s")
		c.WantAnswer("bob", aeptest.ResumeOf("s"), "ambiguous")
	})
}
