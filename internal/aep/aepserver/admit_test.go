package aepserver

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/history/historytest"
	"github.com/sluice-relay/sluice/internal/lib/limit"
	"github.com/sluice-relay/sluice/internal/test/relaytest"
)

// joinFromAddress is joinAs for a client whose address allows burst events, and
// one more each second.
func (r *rig) joinFromAddress(name string, burst int) *wire {
	r.Config.Rate = limit.NewRate(1, burst, r.clock.Now())
	w := r.dialFromAddress()
	w.send(relaytest.HandshakeRequest("x", "/socket?access_token=t-"+name, relaytest.WSOptions{}))
	w.text()
	w.answers(helloText)
	return w
}

// Covers R649.
func TestAHeldEventCountsOnceAgainstItsAddress(t *testing.T) {
	r := newRightsRig(t)
	reader, w := r.joinAs("wall", `{"type":"subscribe"}`), r.joinFromAddress("slow", 3)
	events := []string{notice(1, 0), notice(2, 0), notice(3, 0)}
	w.say(append(events, `{"type":"ping","t":1}`)...)
	reader.wantFrames("the grant's burst", events[:2]...)
	r.pass(time.Second + tick)
	reader.wantFrames("a second later", events[2])
	w.wantFrames("answers", `{"type":"pong","t":1}`)
}

func TestForbiddenMessagesCountAgainstTheirAddress(t *testing.T) {
	command := pauseOf("ann", "a")
	w := newRightsRig(t).joinFromAddress("wall", 1)
	wantInOrder(t, w.answers(command, command), "unauthorized", "limit-exceeded", "SLUICE_INGEST_RATE")

	r := newRightsRig(t)
	w = r.joinFromAddress("wall", 1)
	wantInOrder(t, w.answers(startOf("ann", "a")), "unauthorized")
	for range 2 {
		w.say(startOf("ann", "a"))
		w.wantFrames("over the rate")
		r.pass(time.Second + tick)
		wantInOrder(t, w.answers(), "unauthorized")
	}
}

// Covers R2400.
func TestTheRateOfAnAddressSlowsASocket(t *testing.T) {
	for _, grant := range []string{"blue", "slow"} {
		r := newRightsRig(t)
		reader := r.joinAs("wall", `{"type":"subscribe"}`)
		w := r.joinFromAddress(grant, 1)
		events := []string{notice(1, 0), notice(2, 0), notice(3, 0), notice(4, 0)}
		w.say(events...)
		w.say(`{"type":"ping","t":1}`)
		w.send(clientFrame(relaytest.OpPing, ""))
		r.pass(tick)
		for _, ev := range events[:3] {
			reader.wantFrames("one event a second", ev)
			w.wantFrames("while an event waits")
			r.pass(time.Second)
		}
		r.pass(3 * tick)
		reader.wantFrames("the last event", events[3])
		w.wantFrames("answers", `{"type":"pong","t":1}`, "pong")
	}
}

// Covers R2400.
func TestEventsThatWaitWhenTheirSocketEndsAreLoggedAtOnce(t *testing.T) {
	r := newRightsRig(t)
	log := r.recordWarnings()
	w := r.joinFromAddress("blue", 1)
	w.say(notice(1, 0), notice(2, 0), notice(3, 0))
	w.Reset()
	r.run()
	if got := log.String(); !strings.Contains(got, "ended while events were waiting") {
		t.Errorf("the log has %q", got)
	}
}

// Covers R649, R807.
func TestAHeldEventWaitsForAJournalThatHasFilledUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := historytest.NewMemory()
		r := newHistoryRig(t, history.Config{Log: log, BudgetBytes: 128 << 10})
		reader, w, release := r.joinAs("wall", `{"type":"subscribe"}`), r.joinAs("slow"), log.Hold()
		w.say(notice(1, 0), notice(2, 0), notice(4, 0), `{"type":"ping"}`)
		r.joinAs("blue", relaytest.Padded("large", 3, "notice", 100_000).JSON())
		r.settle()
		w.wantSilence()
		release()
		w.wantSoon("pong")
		reader.wantSoon(`"seq":1`, `"seq":2`, `"seq":3`, `"seq":4`)
	})
}

// Covers R398, R425.
func TestASocketKeepsItsOrderWhileTheLogIsFull(t *testing.T) {
	r := newRightsRig(t)
	agent := r.joinAs("blue", startOf("ann", "a"))
	reader, w := r.joinAs("wall", `{"type":"subscribe"}`), r.joinAs("blue")
	window, _ := r.Config.Events.Capacity()
	var texts []string
	var read strings.Builder
	for seq := range int(window) + 100 {
		if texts = append(texts, notice(seq, 0)); seq == int(window)/2 {
			texts[seq] = pauseOf("ann", "a") // the first that does not fit
		}
		read.WriteString(clientFrame(relaytest.OpText, texts[seq]))
	}
	w.send(read.String() + clientFrame(relaytest.OpPing, ""))
	r.pass(time.Second)
	reader.wantFrames("more than a window in one read", texts...)
	agent.wantFrames("commands", pauseOf("ann", "a"))
	w.wantFrames("answers", "pong")
}
