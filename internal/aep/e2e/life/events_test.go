package life

import (
	"encoding/base64"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

// agent is in all events but those that only take up room, so that a check can skip these.
const agent = "shop"

// bulkyBytes is nearly the largest text that a summary keeps. The summaries have room for 140 of those (R845).
const bulkyBytes = 60_000

// noise is text that does not compress, as long as no part of it comes twice in a batch.
var noise = sync.OnceValue(func() string {
	random := make([]byte, 96<<10)
	_, _ = rand.NewChaCha8([32]byte{}).Read(random) // never fails
	return base64.StdEncoding.EncodeToString(random)
})

func (l *life) event(session, data string) relaytest.Event {
	return relaytest.Event{
		ID: unique(), Type: "x.shop.step.done", Time: time.Now().UTC().Format(time.RFC3339),
		Source: "urn:life", Agent: agent, Session: session, Seq: uint64(l.next()), Data: data,
	}
}

func (l *life) emit(fleet string, events ...relaytest.Event) {
	l.t.Helper()
	var texts []string
	for _, e := range events {
		texts = append(texts, e.JSON())
	}
	l.call("every fleet can store an event", request{l.token(fleet, worker), "POST /events", relaytest.NDJSON(texts...)}, nil)
}

// emitProbe publishes an event into a session that nothing deletes, and returns its ID.
func (l *life) emitProbe(fleet string) string {
	e := l.event("probe", "")
	l.emit(fleet, e)
	return e.ID
}

// publish reports some usage, and may send that again, as after a lost reply.
func (l *life) publish(fleet string) {
	tokens := 1 + l.random.IntN(1000)
	e := l.event(l.job(l.random.IntN(3)), fmt.Sprintf(`{"gen_ai.usage.input_tokens":%d}`, tokens))
	e.Type = "x.sluice.usage.reported"
	for range oneOf(l.random, 1, 1, 2) {
		l.emit(fleet, e)
	}
	l.usage[fleet] += tokens
	l.reports = append(l.reports, report{fleet, e.Session, e.ID})
}

const tracedSession = "traced.otel"

// exportSpan reports one token through OpenTelemetry.
func (l *life) exportSpan(fleet string) {
	body := relaytest.Traces(relaytest.ChatSpan(strings.TrimSuffix(tracedSession, ".otel"), l.next()))
	l.call("an export is stored", request{l.token(fleet, worker), "POST /v1/traces", body}, nil)
	l.usage[fleet]++
}

// burst publishes half as much as the history holds.
func (l *life) burst(fleet string) { l.pour(fleet, l.historyMiB<<19) }

// fill publishes more than the history and the fleet's buffers hold.
func (l *life) fill(fleet string) { l.pour(fleet, 3*l.historyMiB<<19) }

func (l *life) pour(fleet string, bytes int) {
	l.prepareToTrim()
	for range bytes / len(noise()) {
		var events []relaytest.Event
		for text := noise(); text != ""; text = text[32<<10:] {
			e := l.event(l.job(l.random.IntN(3)), `{"text":"`+text[:32<<10]+`"}`)
			e.Agent = "bulk"
			events = append(events, e)
		}
		l.emit(fleet, events...)
	}
}

// crowd leaves ordinary questions open: in more sessions than have buffers, or with more text than the summaries hold.
func (l *life) crowd(fleet string) {
	if l.random.IntN(3) == 0 {
		l.leaveOpen(fleet, 150, bulkyBytes)
	} else {
		l.leaveOpen(fleet, 600, 0)
	}
}

func (l *life) leaveOpen(fleet string, count, size int) {
	l.prepareToTrim()
	data := wording("Go on?", size)
	events := make([]relaytest.Event, count)
	for i := range events {
		events[i] = l.event(fmt.Sprint("crowd", l.next()), data)
		events[i].Type = "attention.requested"
		events[i].Agent = "bulk"
		events[i].Seq = 0
	}
	for some := range slices.Chunk(events, min(100, len(noise())/len(data))) {
		l.emit(fleet, some...)
	}
}

// deleteSession deletes a worker's session, an exporter's, or a question's own.
func (l *life) deleteSession(fleet string) {
	sessions := []string{l.job(0), l.job(1), l.job(2), tracedSession}
	for _, q := range l.questions {
		if q.fleet == fleet && q.isLive() {
			sessions = append(sessions, q.session)
		}
	}
	l.emitProbe(fleet) // the relay must know the fleet
	l.deleteNamed(fleet, oneOf(l.random, sessions...))
}

func (l *life) deleteNamed(fleet, session string) {
	l.call("a session can be deleted", request{l.operator, fmt.Sprintf("DELETE /sessions?fleet=%s&session=%s", fleet, session), ""}, nil)
	l.removeReports(func(r report) bool { return r.fleet == fleet && r.session == session })
	isHit := func(q *question) bool { return q.fleet == fleet && (q.asker == session || q.session == session) }
	l.endQuestions("withdrawn", func(q *question) bool { return isHit(q) && q.isLive() })
	for _, q := range l.questions {
		// Once a record is gone, nothing leads from the asking session to the question's own.
		if isHit(q) && !q.mayBeGone(time.Now()) {
			l.remove(q.prompt)
		}
	}
}

func (l *life) removeReports(isRemoved func(report) bool) {
	l.reports = slices.DeleteFunc(l.reports, func(r report) bool {
		if isRemoved(r) {
			l.remove(r.id)
		}
		return isRemoved(r)
	})
}
