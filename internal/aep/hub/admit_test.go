package hub_test

import (
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/testrig/aeptest"
)

// Covers R649.
func TestAHeldEventCountsOnceAgainstItsAddress(t *testing.T) {
	r := aeptest.NewRightsRig(t)
	reader, w := r.JoinAs("wall", `{"type":"subscribe"}`), r.JoinFromAddress("slow", 3)
	events := []string{aeptest.Notice(1, 0), aeptest.Notice(2, 0), aeptest.Notice(3, 0)}
	w.Say(append(events, `{"type":"ping","t":1}`)...)
	reader.WantFrames("the grant's burst", events[:2]...)
	r.Pass(time.Second + aeptest.Tick)
	reader.WantFrames("a second later", events[2])
	w.WantFrames("answers", `{"type":"pong","t":1}`)
}

func TestForbiddenMessagesCountAgainstTheirAddress(t *testing.T) {
	command := aeptest.PauseOf("ann", "a")
	w := aeptest.NewRightsRig(t).JoinFromAddress("wall", 1)
	aeptest.WantInOrder(t, w.Answers(command, command), "unauthorized", "limit-exceeded", "SLUICE_INGEST_RATE")

	r := aeptest.NewRightsRig(t)
	w = r.JoinFromAddress("wall", 1)
	aeptest.WantInOrder(t, w.Answers(aeptest.StartOf("ann", "a")), "unauthorized")
	for range 2 {
		w.Say(aeptest.StartOf("ann", "a"))
		w.WantFrames("over the rate")
		r.Pass(time.Second + aeptest.Tick)
		aeptest.WantInOrder(t, w.Answers(), "unauthorized")
	}
}
