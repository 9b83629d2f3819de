package hub_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/internal/aep/history/historystore"
	"github.com/sluice-relay/sluice/internal/aep/usage"
	"github.com/sluice-relay/sluice/internal/lib/memory"
	"github.com/sluice-relay/sluice/internal/testrig/aeptest"
)

var openQuestion = aeptest.OfSession("asks", aeptest.Typed(2, "attention.requested", `,"data":{"kind":"input","prompt":"Go on?"}`))

// R3025
func TestTrimmedSessionsKeepTheirQuestionsAndOwners(t *testing.T) {
	r := aeptest.NewRightsRig(t)
	r.LoadPeople(true)
	r.AnswerToPost("ann-agent", openQuestion)
	for i := range 8 { // fewer than max_sessions
		r.AnswerToPost("ann-agent", aeptest.StartOf("a", fmt.Sprint("s", i)))
	}
	r.Hub.Memory = memory.Plan{Limit: 1 << 30, Buffers: 1 << 20, Budget: 4 << 10}
	r.Hub.Summaries.FitMemory(r.Hub.Memory)
	r.Hub.FitMemory(false)
	if !r.Hub.SummariesExceedMemory() {
		t.Error("the owners that were kept do not count as too many")
	}
	f := r.Hub.Find("blue")
	if f.FirstEvent("asks") == nil || f.FirstEvent("s0") != nil {
		t.Errorf("these buffers are left: %v", f.Buffers.List())
	}
	aeptest.WantParts(t, r.AnswerToPost("bob-agent", aeptest.StartOf("a", "s0")), " 403 ", "belongs to")
}

// R1716, R3025
func TestAnOwnerThatLeavesMemoryDuringAWaitStillHolds(t *testing.T) {
	aeptest.WithFile(t, historystore.Config{MaxBytes: 4 << 20}, func(t *testing.T, r *aeptest.FileRig) {
		r.LoadPeople(true)
		r.StartPost("ann-agent", aeptest.StartOf("a", "s")).WantSoon(" 202 ")
		r.Restart(t) // saves the summary
		r.LoadPeople(true)
		reader := r.JoinAs("lead", `{"type":"subscribe"}`)
		w := r.JoinFromAddress("ann", 1)
		w.Say(aeptest.StartOf("a", "other"), aeptest.SentBy("a", "s", "run.started"))
		r.SettleNow()
		summaries := r.Hub.Find("blue").Summaries
		summaries.TrimTo(0)
		if summaries.Ownership("s").Exists {
			t.Fatal("the summary is still in memory")
		}
		r.Elapse(2 * time.Second)
		reader.WantSoon("run.started", ownedByAnn)
	})
}

// R3026
func TestASocketAsksAndGetsCommandsWhileItsFleetIsHeld(t *testing.T) {
	r := aeptest.NewRightsRig(t)
	reader := r.JoinAs("wall", `{"type":"subscribe"}`)
	agent := r.JoinAs("blue")
	now := time.Now()
	f := r.Hub.Find("blue")
	f.Usage = usage.NewNodeTotals(2, now).Of(f.Name)
	for i := range uint64(12_000) {
		f.Usage.Add(usage.TimedPlace{Millis: now.UnixMilli()}, &usage.Change{Spent: usage.Spending{Session: i + 1}})
	}
	r.Hub.Memory = memory.Plan{Limit: 8 << 20, Buffers: 1 << 20, Budget: 1 << 20}
	r.Hub.FitMemory(false)

	used := aeptest.OfSession("asks", aeptest.Typed(1, aep.TypeUsage, `,"data":{"gen_ai.usage.input_tokens":1}`))
	aeptest.WantParts(t, r.AnswerToPost("blue", used), " 429 ", usage.EnvDays)
	agent.Say(used, openQuestion)
	r.Pass(3 * aeptest.Tick)
	reader.WantFrames("the usage, and the question behind it", used, openQuestion)
	r.JoinAs("blue", aeptest.PauseOf("a", "asks"))
	r.Pass(3 * aeptest.Tick)
	aeptest.WantParts(t, agent.Answers(), "control.pause")
}
