package derived_test

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"time"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

const (
	// These keep a session within the limits of a summary, which has 16 runs (R1106) and
	// 16 totals of an OpenTelemetry session (R2302).
	maxAgentEvents = 24
	maxOTelEvents  = 16

	adapterName = "adapter"
	otelName    = "exporter"
)

// jobSuffixes name the sessions of a job. ID.1 is no part of ID, so it counts apart.
var jobSuffixes = []string{"", "", "", ".2", ".3", ".otel", ".otel", ".otel", ".1"}

// job is the sessions with one ID. Its name is their project too, so it has its own totals.
type job struct {
	fleet, name string
	agents      map[string]*modelAgent // by session
	log         []logRecord            // what the history has stored for them
	clocks      map[string]time.Time   // by session: the latest time of an event under that name

	firstBatch  uint64 // of its first record
	exposed     bool   // a fault may have cost the relays some of its events
	lostSummary bool   // a relay has shown that it lacks some
}

// logRecord is a stored event, or the deletion of a session if event is nil.
type logRecord struct {
	session string
	event   *modelEvent
	stored  time.Time
}

// spending has whole numbers only, so sums are exact.
type spending struct{ input, output, cost int }

// modelEvent is an event with what its text says. A resend is the same pointer.
type modelEvent struct {
	relaytest.Event
	agent *modelAgent
	time  time.Time
	used  spending
}

// modelAgent publishes one session.
type modelAgent struct {
	job     *job
	session string
	totals  bool // its runs report their totals
	events  []*modelEvent
}

func isOTelSession(session string) bool { return strings.HasSuffix(session, aep.ReportedSuffix) }

func agentOf(session string) string {
	if isOTelSession(session) {
		return otelName
	}
	return adapterName
}

// lateness lists how long before its arrival an event may say that it happened. The first is
// a clock that is ahead, and the last is too long ago to be believed.
var lateness = []time.Duration{-time.Minute, 0, 0, 0, 5 * time.Hour, 20 * time.Hour, 6*24*time.Hour + 23*time.Hour, 9 * 24 * time.Hour}

// nextTime returns the time of a new event. It never goes back under one session's name.
func (a *modelAgent) nextTime(random *rand.Rand) time.Time {
	at := time.Now().Add(-pickFrom(random, lateness))
	if last := a.job.clocks[a.session]; !at.After(last) {
		at = last.Add(time.Millisecond)
	}
	a.job.clocks[a.session] = at
	return at
}

// act adds an event that fits the session's state, unless the session is complete.
func (a *modelAgent) act(random *rand.Rand) {
	at := a.nextTime(random)
	used := spending{input: 1 + random.IntN(1000), output: random.IntN(50), cost: random.IntN(3) * random.IntN(20)}
	if isOTelSession(a.session) {
		if len(a.events) < maxOTelEvents {
			a.add(relaytest.Event{Type: aep.TypeUsage}, at, used)
		}
		return
	}
	now := foldSession(a.events)
	if len(a.events) == maxAgentEvents || now.ended {
		return
	}
	mayEnd := !a.totals || !isAccepted(partsAfterTheEnd)
	e := relaytest.Event{Run: now.run}
	switch choice := random.IntN(12); {
	case len(a.events) == 0:
		e.Type = "session.started"
	case choice < 4 && now.run == "":
		e.Type = "run.started"
		e.Run = fmt.Sprint("run-", relaytest.NewID())
	case choice < 3:
		e.Type = "run.finished"
	case choice < 5:
		e.Type = "attention.requested"
	case choice < 6 && len(now.questions) > 0:
		e.Type = "attention.answered"
		e.Subject = now.questions[0].ID
	case choice == 6 && len(a.events) > 6 && mayEnd:
		e.Type = "session.ended"
	default:
		e.Type = aep.TypeUsage
	}
	isTotal := e.Type == "run.finished" && a.totals
	if !isTotal && e.Type != aep.TypeUsage {
		used = spending{}
	}
	a.add(e, at, used)
}

func (a *modelAgent) add(e relaytest.Event, at time.Time, used spending) {
	e.ID = relaytest.NewID()
	e.Time = at.UTC().Format(time.RFC3339Nano)
	e.Agent = agentOf(a.session)
	e.Session = a.session
	e.Seq = uint64(len(a.events))
	if isOTelSession(a.session) { // the relay numbers these by its clock, so none shows a beginning
		e.Seq = uint64(time.Now().UnixMicro()) + e.Seq
	}
	e.Extra = fmt.Sprintf(`"sluiceproject":%q`, a.job.name)
	if used != (spending{}) {
		cost := ""
		if used.cost > 0 {
			cost = fmt.Sprintf(`,"cost":{"total":%d,"currency":"USD"}`, used.cost)
		}
		e.Data = fmt.Sprintf(`{"gen_ai.usage.input_tokens":%d,"gen_ai.usage.output_tokens":%d%s}`, used.input, used.output, cost)
	}
	a.events = append(a.events, &modelEvent{Event: e, agent: a, time: at, used: used})
}
