package aepserver

import (
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/history/historystore"
	"github.com/sluice-relay/sluice/internal/aep/history/historytest"
	"github.com/sluice-relay/sluice/internal/aep/summary"
)

const (
	exclusive       = `,"sluiceexclusive":true`
	isExclusive     = "the session is exclusive"
	beganWithoutIt  = "began without it"
	stillBelongsAnn = `belongs to \"ann\"`
)

var exclusiveQuestion = typed(0, "attention.requested", exclusive)

// deleteFromBlue deletes the session s on this node, and through the log on the others.
func (r *rig) deleteFromBlue() {
	r.t.Helper()
	err := r.Store.Delete(r.Hub.StoredFleet("blue"), "s", func(string, error) {})
	if err != nil {
		r.t.Fatal(err)
	}
	r.settle()
	if r.ownership("s").Exists {
		r.t.Fatal("the session is not deleted")
	}
}

func (r *rig) ownership(session string) summary.Ownership {
	return r.Hub.StoredFleet("blue").Summaries.Ownership(session)
}

func (r *rig) wantWaiting(want bool) {
	r.t.Helper()
	if row, _ := r.Hub.StoredFleet("blue").Summaries.Row("s"); row.Waits() != want {
		r.t.Errorf("the session has an open question: %t, want %t", row.Waits(), want)
	}
}

// settled returns the frames that answer the texts, once the store has them.
func (r *rig) settled(w *wire, texts ...string) string {
	w.say(texts...)
	r.settle()
	return w.answers()
}

// wantResumed wants a grant's control.resume for the session s to reach agent.
func (r *rig) wantResumed(grant string, agent *wire) {
	r.t.Helper()
	if got := r.settled(r.joinAs(grant), resumeOf("s")); got != "" {
		r.t.Errorf("%s is refused: %s", grant, got)
	}
	wantInOrder(r.t, agent.answers(), resumeOf("s"))
}

func (r *rig) wantResumeRefused(grant string, parts ...string) {
	r.t.Helper()
	wantInOrder(r.t, r.settled(r.joinAs(grant), resumeOf("s")), parts...)
}

// Covers R2520, R2521.
func TestHolderAloneUsesItsSession(t *testing.T) {
	withEitherStore(t, func(t *testing.T, r *rig) {
		r.loadPeople(true)
		r.socketWith("t-bob-agent", helloClaiming("x", "s"))
		job := r.joinAs("blue")
		r.settled(job, exclusiveQuestion, typed(1, "run.started", ""))
		r.wantOwner("s", "")
		r.startPost("bob-agent", typed(2, "session.ended", "")).wantSoon(" 403 ", isExclusive)
		r.startPost("blue-agent", typed(2, "session.ended", exclusive)).wantSoon(" 403 ", isExclusive)
		wantInOrder(t, r.socketWith("t-bob", helloClaiming("x", "s")).answers(), "may not claim 1")
		r.wantResumed("bob", job)
		r.wantWaiting(true)
		r.startPost("blue", typed(2, "session.ended", "")).wantSoon(" 202 ")
		r.wantWaiting(false)
	})
}

// Covers R2520.
func TestHolderFollowsTheFirstEventOfARequest(t *testing.T) {
	withEitherStore(t, func(t *testing.T, r *rig) {
		r.loadPeople(true)
		r.startPost("blue", typed(0, "session.started", exclusive), typed(1, "attention.requested", "")).wantSoon(" 202 ")
		r.wantWaiting(true)
		r.deleteFromBlue()
		r.startPost("blue", typed(0, "session.started", ""), typed(1, "attention.requested", exclusive)).wantSoon(" 202 ")
		r.wantWaiting(true)
		r.startPost("bob", typed(2, "run.started", "")).wantSoon(" 202 ")
	})
}

// Covers R2521.
func TestHolderIsKnownWhileItsFirstEventWaits(t *testing.T) {
	withHistory(t, func(t *testing.T, r *rig, log *historytest.Memory) {
		r.loadPeople(true)
		release := log.Hold()
		first := r.startPost("blue", exclusiveQuestion)
		wantInOrder(t, r.answerToPost("bob", typed(1, "session.ended", "")), " 403 ", isExclusive)
		release()
		first.wantSoon(" 202 ")
	})
}

// Covers R2520, R2521.
func TestHolderIsNotMissedInAnOlderSession(t *testing.T) {
	r := newRightsRig(t)
	r.loadPeople(false)
	wantInOrder(t, r.answerToPost("blue", typed(0, "session.started", exclusive+`,"sluiceholder":"forged"`)), " 202 ")
	r.loadPeople(true)
	wantInOrder(t, r.answerToPost("bob", typed(1, "run.started", "")), " 202 ")
	wantInOrder(t, r.answerToPost("blue", typed(2, "attention.requested", exclusive)), " 202 ")
	r.wantWaiting(true)
}

// Covers R2522, R2524.
func TestHolderIsDecidedByTheLog(t *testing.T) {
	const ofOne, ofTwo = `,"sluiceholder":"one"`, `,"sluiceholder":"two"`
	withFile(t, historystore.Config{MaxBytes: 4 << 20}, func(t *testing.T, r *fileRig) {
		r.loadPeople(true)
		store := func(stamp history.Stamp, text string) {
			r.submit(history.Record{Stamp: stamp, Fleet: "blue", Session: "s", Text: []byte(text)})
		}
		store(history.StampedHolder, typed(0, "attention.requested", ofOne))
		store(history.StampedHolder, typed(1, "session.ended", ofTwo))
		store(history.StampedHolder, typed(2, "session.ended", ""))
		r.wantWaiting(true)
		store(history.StampedOwner, typed(3, "session.ended", "")) // through a node of 1.1.0
		r.wantWaiting(false)

		r.deleteFromBlue()
		store(history.StampedHolder, typed(0, "session.started", ""))
		store(history.StampedHolder, typed(1, "attention.requested", ofOne))
		r.wantWaiting(false)

		r.deleteFromBlue()
		store(history.StampedOwner, typed(0, "session.started", ofTwo))
		r.startPost("blue", typed(1, "attention.requested", exclusive)).wantSoon(" 202 ")
		r.wantWaiting(true)
	})
}

// Covers R2524, R2525.
func TestHolderAndExemptionOutlastMemoryAndARestart(t *testing.T) {
	withFile(t, historystore.Config{MaxBytes: 4 << 20}, func(t *testing.T, r *fileRig) {
		r.loadPeople(false)
		r.startPost("ann-agent", startOf("a", "s")).wantSoon(" 202 ")
		r.loadPeople(true)
		r.startPost("blue", ofSession("held", typed(0, "session.started", exclusive))).wantSoon(" 202 ")
		r.startPost("bob", startOf("a", "open")).wantSoon(" 202 ")
		r.crowd(200)
		r.restart(t)
		r.loadPeople(true)
		if r.ownership("held").Exists {
			t.Fatal("the summary is still in memory")
		}
		r.startPost("bob", startOf("a", "held")).wantSoon(" 403 ", isExclusive)
		r.startPost("blue", startOf("a", "held")).wantSoon(" 202 ")
		r.startPost("bob", startOf("a", "held")).wantSoon(" 403 ", isExclusive)

		r.wantResumed("bob", r.socketWith("t-ann-agent", helloClaiming("a", "s")))
		r.socketWith("t-ann-agent", helloClaiming("a", "open"))
		wantInOrder(t, r.settled(r.joinAs("bob"), resumeOf("open")), stillBelongsAnn)
	})
}

// Covers R2523.
func TestHolderKeepsADeletedSessionWhileItIsConnected(t *testing.T) {
	for name, connect := range map[string]func(*rig) *wire{
		"by an event": func(r *rig) *wire { return r.joinAs("blue", exclusiveQuestion) },
		"by hello": func(r *rig) *wire {
			r.startPost("blue", exclusiveQuestion).wantSoon(" 202 ")
			return r.socketWith("t-blue", helloClaiming("x", "s"))
		},
	} {
		t.Run(name, func(t *testing.T) {
			withEitherStore(t, func(t *testing.T, r *rig) {
				r.loadPeople(true)
				job := connect(r)
				r.settle()
				r.deleteFromBlue()
				r.startPost("bob-agent", exclusiveQuestion).wantSoon(" 403 ", isExclusive)
				r.wantResumed("bob", job)
				r.settled(job, typed(1, "run.started", ""))
				r.startPost("bob-agent", exclusiveQuestion).wantSoon(" 403 ", isExclusive)

				r.deleteFromBlue()
				job.send(clientFrame(8, ""))
				r.pass(time.Minute)
				r.startPost("bob-agent", exclusiveQuestion).wantSoon(" 202 ")
			})
		})
	}
}

// Covers R2521, R2523.
func TestHolderGetsNoAnswerInASessionThatAnotherNodeHasGivenAway(t *testing.T) {
	withCluster(t, func(c *simCluster) {
		for _, n := range c.a.all {
			n.loadPeople(true)
		}
		job := c.b.joinAs("blue", exclusiveQuestion)
		c.pass(time.Second)
		c.wantAnswer("bob", typed(1, "session.ended", ""), isExclusive)
		c.a.deleteFromBlue()
		c.pass(time.Second)
		c.a.startPost("bob", typed(0, "attention.requested", `,"sluiceproject":"staging"`)).wantSoon(" 202 ")
		c.pass(time.Second)
		c.wantAnswer("ann", resumeOf("s"), "no-route")
		wantInOrder(t, job.answers(exclusiveQuestion), beganWithoutIt)
	})
}

// Covers R2526.
func TestHolderLosesItsClaimWithItsToken(t *testing.T) {
	withEitherStore(t, func(t *testing.T, r *rig) {
		r.loadPeople(true)
		job := r.joinAs("blue", exclusiveQuestion)
		wantInOrder(t, r.settled(job, `{"type":"refresh","token":"t-blue"}`), "refreshed")
		r.wantResumed("bob", job)
		wantInOrder(t, r.settled(job, `{"type":"refresh","token":"t-blue-agent"}`), "refreshed")
		r.wantResumeRefused("bob", "no-route")
		r.deleteFromBlue()
		r.wantResumeRefused("bob", `belongs to \"blue\"`)
		r.startPost("bob", startOf("x", "s")).wantSoon(" 202 ")
	})
}

// Covers R2525.
func TestAdaptersClaimStandsInForTheOwner(t *testing.T) {
	withEitherStore(t, func(t *testing.T, r *rig) {
		r.loadPeople(true)
		agent := r.socketWith("t-ann-agent", helloClaiming("a", "s")) // as after a restart
		check := func() {
			t.Helper()
			r.wantResumeRefused("bob", stillBelongsAnn)
			for _, grant := range []string{"ann", "lead", "plain"} {
				r.wantResumed(grant, agent)
			}
			r.settled(r.joinAs("bob"), pauseOf("x", "s"))
			wantInOrder(t, agent.answers(), pauseOf("x", "s"))
		}
		check()
		r.settled(agent, startOf("a", "s"))
		r.deleteFromBlue()
		check()
		r.startPost("bob", startOf("b", "s")).wantSoon(" 202 ")
		r.wantOwner("s", "")
		check()

		r.deleteFromBlue()
		r.startPost("bob-agent", startOf("b", "s")).wantSoon(" 202 ")
		r.wantResumeRefused("bob", "no-route")
	})
}

// Covers R2525.
func TestAdaptersClaimStandsInAfterARestore(t *testing.T) {
	withHistory(t, func(t *testing.T, r *rig, log *historytest.Memory) {
		r.loadPeople(true)
		r.startPost("bob", startOf("b", "earlier")).wantSoon(" 202 ")
		r.startPost("ann-agent", startOf("a", "s")).wantSoon(" 202 ")
		r.wantOwner("s", "ann")
		log.SetBack(1)
		restored := newHistoryRig(t, history.Config{Log: log})
		restored.loadPeople(true)
		if !restored.ownership("earlier").Exists || restored.ownership("s").Exists {
			t.Fatal("want only the earlier session")
		}
		agent := restored.socketWith("t-ann-agent", helloClaiming("a", "s"))
		restored.wantResumeRefused("bob", stillBelongsAnn)
		restored.wantResumed("ann", agent)
	})
}

// Covers R2525.
func TestAdaptersClaimChangesNothingInAnOlderSession(t *testing.T) {
	withEitherStore(t, func(t *testing.T, r *rig) {
		r.loadPeople(false)
		agent := r.joinAs("ann-agent", startOf("a", "s"))
		r.wantResumed("bob", agent)
		r.loadPeople(true)
		r.settled(agent, typed(2, "run.started", ""))
		r.wantResumed("bob", agent)
	})
}

// Covers R2525.
func TestAdaptersClaimStandsInAcrossNodes(t *testing.T) {
	withCluster(t, func(c *simCluster) {
		for _, n := range c.a.all {
			n.loadPeople(true)
		}
		agent := c.b.joinAs("ann-agent", startOf("a", "s"))
		c.pass(time.Second)
		c.c.deleteFromBlue()
		c.pass(time.Second)
		c.wantAnswer("bob", resumeOf("s"), stillBelongsAnn)
		c.send("lead", resumeOf("s"))
		if got := agent.answers(); strings.Count(got, "control.resume\",\"time") != 1 {
			t.Errorf("want one command: %s", got)
		}
		c.claimant(c.c, "blue-agent", "x", "s")
		c.wantAnswer("bob", resumeOf("s"), "ambiguous")
	})
}
