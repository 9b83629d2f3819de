package aepserver_test

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/history/historytest"
	"github.com/sluice-relay/sluice/internal/testrig/aeptest"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

// Covers R2400.
func TestTheRateOfAnAddressSlowsASocket(t *testing.T) {
	for _, grant := range []string{"blue", "slow"} {
		r := aeptest.NewRightsRig(t)
		reader := r.JoinAs("wall", `{"type":"subscribe"}`)
		w := r.JoinFromAddress(grant, 1)
		events := []string{aeptest.Notice(1, 0), aeptest.Notice(2, 0), aeptest.Notice(3, 0), aeptest.Notice(4, 0)}
		w.Say(events...)
		w.Say(`{"type":"ping","t":1}`)
		w.Send(aeptest.ClientFrame(relaytest.OpPing, ""))
		r.Pass(aeptest.Tick)
		for _, ev := range events[:3] {
			reader.WantFrames("one event a second", ev)
			w.WantFrames("while an event waits")
			r.Pass(time.Second)
		}
		r.Pass(3 * aeptest.Tick)
		reader.WantFrames("the last event", events[3])
		w.WantFrames("answers", `{"type":"pong","t":1}`, "pong")
	}
}

// Covers R2400.
func TestEventsThatWaitWhenTheirSocketEndsAreLoggedAtOnce(t *testing.T) {
	r := aeptest.NewRightsRig(t)
	log := r.RecordWarnings()
	w := r.JoinFromAddress("blue", 1)
	w.Say(aeptest.Notice(1, 0), aeptest.Notice(2, 0), aeptest.Notice(3, 0))
	w.Reset()
	r.Run()
	if got := log.String(); !strings.Contains(got, "ended while events were waiting") {
		t.Errorf("the log has %q", got)
	}
}

// Covers R649, R807.
func TestAHeldEventWaitsForAJournalThatHasFilledUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := historytest.NewMemory()
		r := aeptest.NewHistoryRig(t, history.Config{Log: log, BudgetBytes: 128 << 10})
		reader, w, release := r.JoinAs("wall", `{"type":"subscribe"}`), r.JoinAs("slow"), log.Hold()
		w.Say(aeptest.Notice(1, 0), aeptest.Notice(2, 0), aeptest.Notice(4, 0), `{"type":"ping"}`)
		r.JoinAs("blue", relaytest.Padded("large", 3, "notice", 100_000).JSON())
		r.Settle()
		w.WantSilence()
		release()
		w.WantSoon("pong")
		reader.WantSoon(`"seq":1`, `"seq":2`, `"seq":3`, `"seq":4`)
	})
}

// Covers R398, R425.
func TestASocketKeepsItsOrderWhileTheLogIsFull(t *testing.T) {
	t.Parallel()
	r := aeptest.NewRightsRig(t)
	agent := r.JoinAs("blue", aeptest.StartOf("ann", "a"))
	reader, w := r.JoinAs("wall", `{"type":"subscribe"}`), r.JoinAs("blue")
	window, _ := r.Config.Events.Capacity()
	var texts []string
	var read strings.Builder
	for seq := range int(window) + 100 {
		texts = append(texts, aeptest.Notice(seq, 0))
		if seq == int(window)/2 {
			texts[seq] = aeptest.PauseOf("ann", "a") // the first that does not fit
		}
		read.WriteString(aeptest.ClientFrame(relaytest.OpText, texts[seq]))
	}
	w.Send(read.String() + aeptest.ClientFrame(relaytest.OpPing, ""))
	r.Pass(time.Second)
	reader.WantFrames("more than a window in one read", texts...)
	agent.WantFrames("commands", aeptest.PauseOf("ann", "a"))
	w.WantFrames("answers", "pong")
}
