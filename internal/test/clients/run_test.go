package clients

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"reflect"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/poll"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

const typeUsage = "x.sluice.usage.reported"

var (
	waitStep = object{"op": "wait"}
	// swallowedAsk is a question inside a tool whose framework hides errors.
	swallowedAsk = object{"op": "ask", "prompt": prompt, "swallow": true}
)

// ran is what the driver's run returns.
type ran struct {
	ID    string
	Steps []json.RawMessage
}

// run begins a run.
func (d *driver) run(session string, steps ...object) call {
	d.t.Helper()
	return d.begin("run", object{"session": session, "prompt": prompt, "steps": append([]object{}, steps...)})
}

// stopSession sends a Stop as Alice, for one run unless that is empty, and returns the acknowledgement.
func (m *team) stopSession(session, run, more string) event {
	m.t.Helper()
	stop := relaytest.Event{Type: typeStop, Session: session, Run: run, Data: `{"scope":"session"` + more + `}`}
	if run != "" {
		stop.Data = `{"scope":"run"` + more + `}`
	}
	return m.dial(machine.people["alice"].Token, session).command(stop)
}

// wantEnd checks that a session's first run has one end, which is the run's last event, and returns it.
func (m *team) wantEnd(session, typ, data string) event {
	m.t.Helper()
	m.await(session, typ)
	events := m.stored(session)
	run := events[0].Run
	events = slices.DeleteFunc(events, func(e event) bool { return e.Run != run })
	end := events[len(events)-1]
	marks := slices.DeleteFunc(events, func(e event) bool { return !strings.HasPrefix(e.Type, "run.") })
	if run == "" || len(marks) != 2 || marks[0].Type != "run.started" || end.Type != typ {
		m.t.Fatalf("the run in %s ends with %s, and has %v", session, end.text, marks)
	}
	if data != "" {
		wantJSON(m.t, typ, end.Data, data)
	}
	return end
}

func wantJSON(t *testing.T, what string, got []byte, want string) {
	t.Helper()
	if !reflect.DeepEqual(decode[any](t, got), decode[any](t, []byte(want))) {
		t.Errorf("%s has %s, want %s", what, got, want)
	}
}

func wantAccepted(t *testing.T, ack event) {
	t.Helper()
	if ack.Type != "control.accepted" {
		t.Fatalf("the command gets %s", ack.text)
	}
}

// Covers R5100.
func TestARunHasOneEnd(t *testing.T) {
	forEachClient(t, func(t *testing.T, team *team) {
		team.start()
		alice := team.join("alice", nil)

		finishing := alice.run("finished", object{"op": "emit", "type": "progress.status"}, object{"op": "ask", "prompt": prompt}, object{"op": "reply", "pieces": []string{"a"}})
		team.dial(machine.people["alice"].Token, "finished").answer(team.await("finished", "attention.requested"), allowOption)
		result := decode[ran](t, finishing.result())
		team.wantEnd("finished", "run.finished", `{}`)
		events := team.wantTypes("finished", "run.started", "progress.status", "attention.requested", "control.accepted",
			"attention.answered", "attention.resolved", "x.sluice.message.delta", "x.sluice.message.replied", "run.finished")
		for _, e := range events {
			if e.Run != result.ID && e.Type != "control.accepted" {
				t.Errorf("%s is not of the run %s", e.text, result.ID)
			}
		}
		if start := decode[object](t, events[0].Data); start["trigger"] != "user" || start["prompt"] != prompt || decode[answer](t, result.Steps[1]) != allowedByAlice {
			t.Errorf("the run starts with %s, and returns %s", events[0].text, result.Steps)
		}
		wantRejection(t, "a Stop of the session", team.stopSession("finished", "", ""), "unsupported", "")
		wantJSON(t, "a late Stop's rejection", team.stopSession("finished", result.ID, "").Data, `{"reason":"refused","detail":"the run has ended"}`)
		alice.do("emit", object{"session": "by-hand", "type": "run.started", "attributes": object{"run": "r"}})
		team.await("by-hand", "run.started")
		wantRejection(t, "a Stop of a run that the program has emitted", team.stopSession("by-hand", "r", ""), "unsupported", "")

		message := strings.Repeat("é", 2001)
		failing := alice.begin("run", object{"session": "failed", "steps": []object{{"op": "fail", "fail": message}}})
		wantCause(t, failing.fails("other"), message)
		end := team.wantEnd("failed", "run.failed", "")
		data := decode[struct {
			Reason string
			Error  struct{ Type, Message string }
		}](t, end.Data)
		if end.Severity != "error" || data.Reason != "error" || data.Error.Type == "" || data.Error.Message != strings.Repeat("é", 2000) {
			t.Errorf("the run ends with %s", end.text)
		}
		wantJSON(t, "a start without a prompt", team.stored("failed")[0].Data, `{"trigger":"user"}`)

		alice.run("pending", object{"op": "ask", "prompt": prompt, "key": "k", "wait": false}).fails("pending")
		team.wantEnd("pending", "run.finished", `{"summary":"Waits for an answer."}`)

		for _, op := range []string{"release", "close"} {
			running := alice.run(op, swallowedAsk, waitStep)
			team.await(op, "attention.requested")
			alice.do(op, object{"session": op})
			running.fails("cancelled")
			team.wantEnd(op, "run.cancelled", `{"by":"shutdown"}`)
		}
		team.join("alice", nil).askKept("k", noWait, object{"session": "pending"}).fails("pending")
	})
}

// Covers R3401, R5100.
func TestAStopCancelsARun(t *testing.T) {
	forEachClient(t, func(t *testing.T, team *team) {
		team.start()
		alice := team.join("alice", nil)
		for session, c := range map[string]struct {
			ready string
			steps []object
		}{
			"working":   {"run.started", []object{waitStep}},
			"failing":   {"run.started", []object{waitStep, {"op": "fail", "fail": "aborted"}}},
			"swallowed": {"attention.requested", []object{swallowedAsk}},
			"reasking":  {"attention.requested", []object{swallowedAsk, swallowedAsk, waitStep}},
		} {
			running := alice.run(session, c.steps...)
			team.await(session, c.ready)
			ack := team.stopSession(session, "", "")
			wantAccepted(t, ack)
			running.fails("cancelled")
			if end := team.wantEnd(session, "run.cancelled", `{"by":"control"}`); end.Cause != ack.Cause || end.SluiceBy != "alice" {
				t.Errorf("the end does not name the Stop: %s", end.text)
			}
		}
		team.wantTypes("reasking", "run.started", "attention.requested", "control.accepted", "attention.resolved", "run.cancelled")

		stopped := alice.run("two", waitStep)
		first := team.await("two", "run.started")
		spared := alice.run("two", object{"op": "ask", "prompt": prompt})
		question := team.await("two", "attention.requested")
		wantAccepted(t, team.stopSession("two", first.Run, ""))
		stopped.fails("cancelled")
		wantAccepted(t, team.dial(machine.people["alice"].Token, "two").answer(question, allowOption))
		spared.result()
	})
}

// Covers R3401, R5100.
func TestAHandlerCanRefuseAStopUnlessAQuestionIsOpen(t *testing.T) {
	const refusal = `,"fail":"not now"`
	forEachClient(t, func(t *testing.T, team *team) {
		team.start()
		alice := team.join("alice", object{"commands": []string{typeStop}})
		running := alice.run("working", waitStep)
		team.await("working", "run.started")
		wantRejection(t, "a refused Stop", team.stopSession("working", "", refusal), "refused", "")
		ack := team.stopSession("working", "", "")
		wantAccepted(t, ack)
		running.fails("cancelled")
		if end := team.wantEnd("working", "run.cancelled", `{"by":"control"}`); end.Cause != ack.Cause {
			t.Errorf("the refused Stop has ended the run: %s", end.text)
		}

		running = alice.run("asking", swallowedAsk, waitStep)
		team.await("asking", "attention.requested")
		wantAccepted(t, team.stopSession("asking", "", refusal))
		running.fails("cancelled")
		team.wantEnd("asking", "run.cancelled", `{"by":"control"}`)

		running = alice.run("job", object{"op": "ask", "prompt": prompt, "key": "k", "swallow": true})
		team.kept("k")
		team.await("job", "run.started")
		wantAccepted(t, team.stopSession("job", "", refusal))
		running.fails("cancelled")
	})
}

// Covers R5100.
func TestAStopEndsARunAndItsKeptQuestion(t *testing.T) {
	forEachClient(t, func(t *testing.T, team *team) {
		team.start()
		alice := team.join("alice", nil)
		begin := func(key string) (call, event) {
			running := alice.run(key, object{"op": "ask", "prompt": prompt, "key": key, "swallow": true}, waitStep)
			team.await(key, "run.started")
			return running, team.kept(key)
		}

		running, question := begin("card")
		wantAccepted(t, team.stopSession(question.Session, "", ""))
		running.fails("cancelled")
		team.wantEnd("card", "run.cancelled", `{"by":"control"}`)

		running, question = begin("run")
		wantAccepted(t, team.stopSession("run", "", ""))
		running.fails("cancelled")
		team.wantEnd("run", "run.cancelled", `{"by":"control"}`)
		team.await(question.Session, "attention.resolved")
		alice.askKept("run", noWait, object{"session": "run"}).fails("cancelled/withdrawn")

		running, _ = begin("close")
		alice.do("close", nil)
		running.fails("cancelled")
		team.wantEnd("close", "run.cancelled", `{"by":"shutdown"}`)
		team.join("alice", nil).askKept("close", noWait, object{"session": "close"}).fails("pending")
	})
}

// Covers R5100.
func TestAStopWithdrawsItsRunsPendingQuestions(t *testing.T) {
	forEachClient(t, func(t *testing.T, team *team) {
		team.start()
		alice, other := team.join("alice", object{"commands": []string{typeStop}}), team.join("alice", nil)
		begin := func(session string, keys ...string) (call, event) {
			var steps []object
			for _, key := range keys {
				steps = append(steps, object{"op": "ask", "prompt": prompt, "key": key, "wait": false, "swallow": true})
			}
			asked := "x.test." + keys[0] + ".asked"
			running := alice.run(session, append(steps, object{"op": "emit", "type": asked}, waitStep)...)
			return running, team.await(session, asked)
		}
		job := object{"session": "job"}

		stopped, asked := begin("job", "a", "b", "a")
		spared, _ := begin("job", "c")
		wantAccepted(t, team.stopSession("job", asked.Run, `,"fail":"not now"`))
		stopped.fails("cancelled")
		alice.do("close", nil)
		spared.fails("cancelled")
		other.askKept("a", noWait, job).fails("cancelled/withdrawn")
		other.askKept("b", noWait, job).fails("cancelled/withdrawn")
		other.askKept("c", noWait, job).fails("pending")

		alice = team.join("alice", nil)
		var batch []string
		for i := range 101 {
			batch = append(batch, fmt.Sprint("k", i))
		}
		stopped, asked = begin("batch", batch...)
		wantAccepted(t, team.stopSession("batch", asked.Run, ""))
		stopped.fails("cancelled")
		alice.do("close", nil)
		for _, key := range batch {
			other.askKept(key, noWait, object{"session": "batch"}).fails("cancelled/withdrawn")
		}
	})
}

// Covers R5101.
func TestTheRelayCountsARunsUsage(t *testing.T) {
	forEachClient(t, func(t *testing.T, team *team) {
		team.start()
		alice := team.join("alice", nil)
		use := func(usage object) object { return object{"op": "usage", "usage": usage} }
		full := use(object{"model": "m", "input_tokens": 100, "output_tokens": 7, "cost": 0.25, "currency": "USD"})
		alice.run("s", full, full, use(object{"input_tokens": 1})).result()
		alice.run("s", full, object{"op": "fail", "fail": "late"}).fails("other")

		bad := []object{{"input_tokens": -1}, {"output_tokens": -1}, {"cost": 0.5}, {"cost": -0.5, "currency": "USD"}, {"cost": 1, "currency": strings.Repeat("€", 6)}}
		if team.client != "go" { // whose types exclude these
			bad = append(bad, object{"input_tokens": 1.5}, object{"input_tokens": 1, "tokens": 1}, object{"input_tokens": "1"})
		}
		for _, usage := range bad {
			alice.run("s", use(usage)).fails("usage")
		}
		alice.emit("s", "session.ended")
		alice.do("close", nil)

		first := team.stored("s")[1]
		wantJSON(t, typeUsage, first.Data, `{"gen_ai.request.model":"m","gen_ai.usage.input_tokens":100,"gen_ai.usage.output_tokens":7,"cost":{"total":0.25,"currency":"USD"}}`)
		if first.Type != typeUsage || first.Capture != "metadata" || first.Run == "" {
			t.Errorf("the usage is %s", first.text)
		}
		const want = "[{m 301 21 map[USD:0.75]}]"
		poll.Until(t, "the totals are "+want, func() bool {
			r, err := relaytest.Get(team.plain, relaytest.WithToken("/usage?by=model", machine.operator), poll.Patience)
			must(t, err)
			return want == fmt.Sprint(decode[struct {
				Rows []struct {
					Model  string
					Input  int `json:"input_tokens"`
					Output int `json:"output_tokens"`
					Cost   map[string]float64
				}
			}](t, r.Body).Rows)
		})
		if problems := alice.problemsOf("usage"); len(problems) > 0 {
			t.Errorf("the client warns: %v", problems)
		}
	})
}

// Covers R5102.
func TestUsageThatWouldNotCountIsReportedOnce(t *testing.T) {
	type emitted struct{ typ, data string }
	quiet := []emitted{
		{typeUsage, `{"gen_ai.usage.input_tokens":0}`},
		{typeUsage, `{"cost":{"total":"0.25","currency":"USD"}}`},
		{"tool.completed", `{"tool":"cost","result":{"usage":1,"tokens":2}}`},
		{"run.finished", `{"gen_ai.usage.output_tokens":3,"cost":{"total":1,"currency":"EUR"}}`},
		{"run.failed", `{"reason":"error","usage":null,"cost":null}`},
		{"x.shop.order.priced", `{"cost":5,"tokens":1}`},
	}
	ignored := []emitted{
		{typeUsage, `{"input_tokens":5,"gen_ai.usage.output_tokens":1}`},
		{typeUsage, `{"model":"m"}`},
		{"run.finished", `{"cost":0.5}`},
		{"tool.completed", `{"cost":{"total":1,"currency":"€€€€€€"}}`},
	}
	forEachClient(t, func(t *testing.T, team *team) {
		team.start()
		check := func(want int, events ...emitted) {
			d := team.join("alice", nil)
			session := relaytest.NewID()
			for _, e := range events {
				d.do("emit", object{"session": session, "type": e.typ, "data": json.RawMessage(e.data)})
			}
			d.do("close", nil)
			if want > 0 {
				d.awaitProblem("usage")
			}
			if got := d.problemsOf("usage"); len(got) != want || len(team.stored(session)) != len(events) {
				t.Errorf("%v are not all stored, or cause %v, want %d problems", events, got, want)
			}
		}
		check(0, quiet...)
		for _, e := range ignored {
			check(1, e, e)
		}
	})
}

// holdFirstQuestion returns the address of a proxy that holds the first request for a kept
// question back. Once that has arrived, the channel has a function that passes it on.
func (m *team) holdFirstQuestion() (string, <-chan func()) {
	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: m.plain})
	held := make(chan func(), 1)
	var hasHeld atomic.Bool
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/questions" || hasHeld.Swap(true) {
			proxy.ServeHTTP(w, r)
			return
		}
		body, _ := io.ReadAll(r.Body) // the relay would refuse a part
		late := r.Clone(m.t.Context())
		late.Body = io.NopCloser(bytes.NewReader(body))
		held <- func() { proxy.ServeHTTP(httptest.NewRecorder(), late) }
		<-r.Context().Done()
	}))
	m.t.Cleanup(server.Close)
	return server.URL, held
}

// Covers R5100.
func TestAStopEndsAKeptQuestionWhoseFirstRequestIsLate(t *testing.T) {
	forEachClient(t, func(t *testing.T, team *team) {
		team.start()
		direct := team.join("alice", nil)
		repeatable := object{"repeatable": true}
		direct.askKept("allowed", noWait, object{"session": "allowed"}).fails("pending")
		team.decide("allowed", allowOption)

		for _, key := range []string{"new", "allowed"} {
			address, held := team.holdFirstQuestion()
			worker := team.driver("AEP_TOKEN=" + invitation("alice", address))
			worker.do("connect", nil)
			running := worker.run(key, object{"op": "ask", "prompt": prompt, "key": key, "repeatable": true})
			team.await(key, "run.started")
			poll.Until(t, "the question is under way", func() bool { return len(held) > 0 })
			wantAccepted(t, team.stopSession(key, "", ""))
			running.fails("cancelled")
			worker.do("close", nil)
			(<-held)()
			direct.askKept(key, noWait, repeatable, object{"session": key}).fails("cancelled/withdrawn")
		}
	})
}
