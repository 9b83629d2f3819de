package clients

import (
	"maps"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/auth/signed"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
	"github.com/sluice-relay/sluice/internal/testrig/process"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

const (
	day         = 24 * time.Hour
	allowOption = `{"option":"allow"}`
)

var (
	noWait         = object{"wait": false}
	allowedByAlice = answer{Allowed: true, Option: "allow", By: "alice"}
)

func from(names ...string) object { return object{"from": names} }

// askKept begins a question with a key in the session "job".
func (d *driver) askKept(key string, options ...object) call {
	d.t.Helper()
	members := object{"session": "job", "prompt": prompt, "key": key}
	for _, more := range options {
		maps.Copy(members, more)
	}
	return d.begin("ask", members)
}

// wantWithdrawal withdraws a key of the session "job", and checks the state afterwards.
func (d *driver) wantWithdrawal(key, want string) {
	d.t.Helper()
	if got := decode[string](d.t, d.do("withdraw", object{"session": "job", "key": key})); got != want {
		d.t.Errorf("withdrawing %s returns %q, want %q", key, got, want)
	}
}

// kept waits until the relay has published the question with a key.
func (m *team) kept(key string) (found event) {
	m.t.Helper()
	poll.Until(m.t, "the question "+key, func() bool {
		for _, e := range m.matching(`{"type":"attention.requested"}`) {
			if e.SluiceKey == key {
				found = e
			}
		}
		return found.ID != ""
	})
	return found
}

// decide lets Alice answer the question with a key.
func (m *team) decide(key, given string) {
	m.t.Helper()
	question := m.kept(key)
	if ack := m.dial(machine.people["alice"].Token, question.Session).answer(question, given); ack.Type != "control.accepted" {
		m.t.Fatalf("the answer to %s gets %s", key, ack.text)
	}
}

// wantCause checks that an error's message has a text.
func wantCause(t *testing.T, f failure, want string) {
	t.Helper()
	if !strings.Contains(f.Message, want) {
		t.Errorf("the message does not mention %q: %s", want, f.Message)
	}
}

// Covers R5070, R5071.
func TestAKeptAnswerIsTakenOnce(t *testing.T) {
	forEachClient(t, func(t *testing.T, team *team) {
		team.start()
		alice := team.join("alice", nil)
		alice.askKept("once", noWait).fails("pending/pending")
		team.decide("once", allowOption)
		alice.askKept("once", object{"prompt": "Something else?"}).fails("refused/differs")
		alice.askKept("once", from("carol")).fails("refused/differs") // a session keeps its owner
		alice.askKept("once", noWait, object{"session": "other"}).fails("pending/pending")
		team.join("bob", nil).askKept("once").fails("unauthorized")
		alice.askKept("once", noWait).wantAnswer(allowedByAlice)
		alice.askKept("once").fails("refused/taken")
		alice.askKept("once", object{"repeatable": true}).fails("refused/taken")

		repeatable := object{"repeatable": true}
		waiting := alice.askKept("again", repeatable)
		team.decide("again", allowOption)
		waiting.wantAnswer(allowedByAlice)
		alice.askKept("again", repeatable).wantAnswer(allowedByAlice)
		alice.askKept("again").fails("refused/taken")

		waiting = alice.askKept("denied")
		team.decide("denied", `{"option":"deny","text":"too much"}`)
		for _, c := range []call{waiting, alice.askKept("denied")} {
			c.wantAnswer(answer{Option: "deny", Text: "too much", By: "alice"})
		}

		waiting = alice.askKept("not offered", object{"options": []string{"red", "green"}})
		team.decide("not offered", `{"option":"deny"}`)
		waiting.fails("cancelled")
	})
}

// The list that has just been replaced cannot return, so its worker has to wait.
//
// Covers R5029, R5073.
func TestAKeptQuestionIsHandedOverAndItsAllowHeld(t *testing.T) {
	forEachClient(t, func(t *testing.T, team *team) {
		team.start()
		current := team.join("alice", nil)
		current.askKept("k", noWait, from("bob")).fails("pending")
		first := team.kept("k")
		current.askKept("k", noWait, from("alice")).fails("pending")
		poll.Until(t, "the second round", func() bool { return team.kept("k").ID != first.ID })
		team.decide("k", allowOption)

		g := team.startGateway()
		outdated := team.joinThrough(g, "alice", object{"timeout": 900}) // less than the relay's Retry-After
		poll.Until(t, "a call that does not wait has the relay's reason", func() bool {
			return strings.Contains(outdated.askKept("k", noWait, from("bob")).fails("unreachable").Message, "handed over")
		})
		waiting, before := outdated.askKept("k", from("bob")), len(g.arrivals("/questions"))
		poll.Until(t, "a waiting call asks again", func() bool {
			requests := len(g.arrivals("/questions"))
			if _, replied := waiting.peek(); replied { // the machine is too busy for that timeout
				waiting, before = outdated.askKept("k", from("bob")), requests
			}
			return requests >= before+2
		})
		current.askKept("k", from("alice")).wantAnswer(allowedByAlice)
		poll.Until(t, "the waiting call learns of the take", func() bool {
			l, replied := waiting.peek()
			if replied && l.Error != nil && l.Error.Kind == "unreachable" { // as above
				waiting = outdated.askKept("k", from("bob"))
				return false
			}
			return replied
		})
		waiting.fails("refused/differs")
	})
}

// Covers R5071, R5072.
func TestAKeptQuestionEndsWithoutAnAnswer(t *testing.T) {
	forEachClient(t, func(t *testing.T, team *team) {
		team.start()
		alice := team.join("alice", nil)
		alice.askKept("late", object{"timeout": 200}).fails("timeout/expired")
		alice.wantWithdrawal("late", "expired")

		const key = "a/b &c=+%é"
		waiting := alice.askKept(key)
		team.kept(key)
		alice.wantWithdrawal(key, "withdrawn")
		waiting.fails("cancelled/withdrawn")
		alice.wantWithdrawal(key, "withdrawn")
		alice.begin("withdraw", object{"session": "other", "key": key}).fails("refused/unknown")

		waiting = alice.askKept("stopped")
		session := team.kept("stopped").Session
		team.dial(machine.people["alice"].Token, session).command(relaytest.Event{Type: typeStop, Session: session, Data: `{"scope":"session"}`})
		waiting.fails("cancelled/withdrawn")

		waiting = alice.askKept("taken")
		team.decide("taken", allowOption)
		waiting.wantAnswer(allowedByAlice)
		alice.wantWithdrawal("taken", "taken")

		alice.askKept("restored", noWait).fails("pending")
		team.decide("restored", allowOption)
		team.stop()
		backup := filepath.Join(t.TempDir(), "backup.db")
		for _, verb := range []string{"backup", "restore"} {
			if out, err := process.Command(program, []string{"history", verb, backup}, slices.Concat(machine.settings, team.own)...).CombinedOutput(); err != nil {
				t.Fatalf("history %s: %v\n%s", verb, err, out)
			}
		}
		team.start()
		alice.askKept("restored").fails("refused/void")
	})
}

// Covers R5070, R5072.
func TestAKeptQuestionOutlivesItsWorker(t *testing.T) {
	forEachClient(t, func(t *testing.T, team *team) {
		team.start()
		killed := team.join("alice", object{"agent": "refunds"})
		killed.do("session", object{"session": "job", "attributes": object{"chatuser": "ada"}})
		killed.askKept("k", object{"from": []string{"alice"}, "timeout": (90 * day).Milliseconds(), "run": "r"})
		question := team.kept("k")
		data := decode[struct {
			Prompt  string
			For     []string
			Expires time.Time `json:"expires_at"`
		}](t, question.Data)
		isAsGiven := question.Agent == "refunds" && question.ChatUser == "ada" && data.Prompt == prompt && slices.Equal(data.For, []string{"alice"})
		if !isAsGiven || question.Run != "" || time.Until(data.Expires) < 89*day {
			t.Errorf("the question is %s", question.text)
		}
		must(t, killed.process.Kill())
		team.wantTypes("job")

		// Neither the end of the run and the session, nor a signal, nor close ends the question.
		closing := team.join("alice", nil)
		waiting := closing.askKept("closed", object{"run": "r"})
		team.kept("closed")
		closing.do("emit", object{"session": "job", "type": "run.finished", "attributes": object{"run": "r"}})
		closing.emit("job", "session.ended")
		closing.do("release", object{"session": "job"})
		closing.do("flush", nil)
		keys := []string{"k", "closed"}
		if team.client != "blocking" { // a thread cannot be cancelled
			aborted := closing.askKept("aborted")
			team.kept("aborted")
			closing.do("abort", object{"target": aborted.n})
			aborted.fails("cancelled")
			keys = append(keys, "aborted")
		}
		if l, replied := waiting.peek(); replied {
			t.Fatalf("the wait has ended before close: %+v", l.Error)
		}
		closing.do("close", nil)
		waiting.fails("cancelled")

		successor := team.join("alice", nil)
		for _, key := range keys {
			team.decide(key, allowOption)
			successor.askKept(key).wantAnswer(allowedByAlice)
		}
	})
}

// Covers R5073.
func TestAWaitForAKeptQuestionOutlastsAnOutage(t *testing.T) {
	forEachClient(t, func(t *testing.T, team *team) {
		team.start()
		g := team.startGateway()
		alice := team.joinThrough(g, "alice", object{"timeout": 1000})
		long := object{"timeout": (90 * day).Milliseconds()}
		waiting, before := alice.askKept("k", long), 0
		poll.Until(t, "the call waits", func() bool {
			requests := len(g.arrivals("/questions"))
			if _, replied := waiting.peek(); replied { // the machine is too busy for that timeout
				waiting, before = alice.askKept("k", long), requests
			}
			return requests >= before+2
		})

		team.relay.Kill()
		for range 2 { // a question that the relay has not confirmed gets only the timeout
			alice.askKept("new").fails("unreachable")
		}
		team.start()
		team.decide("k", allowOption)
		waiting.wantAnswer(allowedByAlice)
	})
}

// Covers R5070.
func TestAKeptQuestionIsTheSameInEveryLanguage(t *testing.T) {
	forEachClient(t, func(t *testing.T, team *team) {
		other := otherLanguage(t, team.client)
		team.start()
		asker := team.join("alice", nil)
		team.command = other
		taker := team.join("alice", nil)
		for key, c := range map[string]struct {
			options object
			given   string
			want    answer
		}{
			"permission": {nil, allowOption, allowedByAlice},
			"options":    {object{"options": []string{"<red>", "grün"}}, `{"option":"grün"}`, answer{Option: "grün", By: "alice"}},
			"text":       {object{"text": true}, `{"text":"80 €"}`, answer{Text: "80 €", By: "alice"}},
		} {
			asker.askKept(key, c.options, noWait).fails("pending")
			team.decide(key, c.given)
			taker.askKept(key, c.options).wantAnswer(c.want)
			asker.askKept(key, c.options).fails("refused/taken")
		}
	})
}

// Covers R5074.
func TestAKeptQuestionNamesWhatIsMissing(t *testing.T) {
	forEachClient(t, func(t *testing.T, team *team) {
		team.start("SLUICE_HISTORY=0")
		wantCause(t, team.join("alice", object{"timeout": neverMillis}).askKept("k").fails("refused"), "history")

		team.stop()
		team.start()
		reader := team.driver()
		reader.do("connect", object{"url": team.url, "token": team.sign(signed.Claims{Subject: "reader", May: []string{"observe"}})})
		wantCause(t, reader.askKept("k").fails("unauthorized"), "publish")

		open, err := process.StartRelay(process.RelayCommand(program, []string{"serve"}, "HOME="+team.home, "SLUICE_DATA="+t.TempDir(), "SLUICE_HISTORY=1GiB"))
		must(t, err)
		t.Cleanup(open.Kill)
		for token, kind := range map[string]string{"": "unauthorized", "AEP_TOKEN=unneeded": "refused"} {
			d := team.driver(append(strings.Fields(token), "SLUICE_URL=http://"+open.Addr)...)
			d.do("connect", object{"timeout": neverMillis})
			wantCause(t, d.askKept("k").fails(kind), "token")
		}
	})
}

// Covers R5074.
func TestARelayWithoutTheRouteKeepsNoQuestions(t *testing.T) {
	forEachClient(t, func(t *testing.T, team *team) {
		team.start()
		g := team.startGateway()
		alice := team.joinThrough(g, "alice", object{"timeout": neverMillis})
		for range 2 { // before and after another connection has worked
			g.answer(http.StatusNotFound, "not found")
			wantCause(t, alice.askKept("k").fails("refused/unsupported"), "upgrade")
			alice.begin("withdraw", object{"session": "job", "key": "k"}).fails("refused/unsupported")
			g.pass()
			alice.emit("job", "progress.status")
			alice.do("flush", nil)
		}
	})
}
