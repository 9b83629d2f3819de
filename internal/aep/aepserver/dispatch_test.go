package aepserver_test

import (
	"testing"
	"testing/synctest"

	"github.com/sluice-relay/sluice/internal/aep/history/historytest"
	"github.com/sluice-relay/sluice/internal/testrig/aeptest"
)

// Covers R403.
func TestCommandWithHistoryOnOneNode(t *testing.T) {
	aeptest.WithHistory(t, func(t *testing.T, r *aeptest.Rig, _ *historytest.Memory) {
		reader, agent := r.JoinAs("wall", `{"type":"subscribe"}`), r.JoinAs("blue", aeptest.StartOf("ann", "s"))
		reader.WantSoon("session.started")
		r.JoinAs("blue", aeptest.PauseOf("ann", "s"))
		agent.WantSoon(aeptest.PauseOf("ann", "s"))
		aeptest.WantInOrder(t, reader.Answers(), "control.pause")
	})
}

// Covers R868.
func TestCommandPassesEventsThatCannotBeStored(t *testing.T) {
	aeptest.WithHistory(t, func(t *testing.T, r *aeptest.Rig, log *historytest.Memory) {
		reader, agent := r.JoinAs("wall", `{"type":"subscribe"}`), r.JoinAs("blue", aeptest.StartOf("ann", "s"))
		reader.WantSoon("session.started")
		defer log.Hold()()
		r.JoinAs("blue", aeptest.StartOf("bob", "stuck"))
		synctest.Wait()
		r.JoinAs("blue", aeptest.PauseOf("ann", "s"))
		agent.WantSoon(aeptest.PauseOf("ann", "s"))
		aeptest.WantInOrder(t, reader.Answers(), "control.pause")
	})
}
