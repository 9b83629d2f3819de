package clients

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/poll"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

const vendorCommand = "x.acme.control.scale"

// R2755, R2759
func TestARetriedCommandIsHandledOnce(t *testing.T) {
	forEachClient(t, func(t *testing.T, team *team) {
		team.start()
		alice := team.join("alice", object{"commands": []string{vendorCommand}})
		alice.emit("s", "session.started")
		alice.do("flush", nil)
		command := relaytest.Event{ID: "c1", Type: vendorCommand, Session: "s", NoSeq: true, Data: `{"sleep":200,"emit":"x.acme.fleet.scaled"}`}
		carol := team.dial(machine.people["carol"].Token, "s")
		carol.say(command.JSON())
		first := carol.command(command) // arrives while the handler runs
		if first.Type != "control.accepted" || first.SluiceBy != "carol" {
			t.Fatalf("the acknowledgement is %s", first.text)
		}
		alice.do("flush", nil)

		// After the restart, nothing but the client's hello claims the session.
		team.stop()
		team.start()
		if again := team.dial(machine.people["alice"].Token, "s").command(command); again.text != first.text {
			t.Errorf("a retry gets %s, want %s", again.text, first.text)
		}
		if calls := alice.calls(); len(calls) != 1 || calls[0].By != "carol" || calls[0].Session != "s" || calls[0].Event.ID != "c1" {
			t.Errorf("the handler's calls are %+v", calls)
		}
		team.wantTypes("s", "session.started", "x.acme.fleet.scaled", "control.accepted")

		command.Source = "urn:another"
		carol = team.dial(machine.people["carol"].Token, "s")
		carol.command(command)
		command.ID, command.Data = "c2", `{"sleep":0,"sleep":1}`
		wantRejection(t, "a repeated name", carol.command(command), "invalid", "")
		alice.do("flush", nil) // its reply follows the handler's lines
		if calls := alice.calls(); len(calls) != 2 {
			t.Errorf("with the same ID from another source, the handler's calls are %+v", calls)
		}
	})
}

// R2759, R2762
func TestTheOutcomesOfACommand(t *testing.T) {
	forEachClient(t, func(t *testing.T, team *team) {
		team.start()
		alice, bob := team.join("alice", object{"commands": []string{vendorCommand}}), team.join("bob", nil)
		unrouted := alice.begin("command", object{"session": "nobody", "type": vendorCommand})
		alice.emit("s", "session.started")
		alice.do("flush", nil)

		// The handler takes longer than the time between two copies.
		ack := decode[event](t, alice.do("command", object{"session": "s", "type": vendorCommand, "id": "c1", "data": object{"sleep": 2700}}))
		if ack.Type != "control.accepted" || ack.Cause != "c1" || len(alice.calls()) != 1 {
			t.Errorf("got %s after %d calls of the handler", ack.text, len(alice.calls()))
		}
		f := alice.begin("command", object{"session": "s", "type": vendorCommand, "data": object{"fail": "no capacity"}}).fails("rejected/refused")
		if !strings.Contains(f.Message, "no capacity") {
			t.Errorf("the message lacks the handler's: %s", f.Message)
		}
		alice.begin("command", object{"session": "s", "type": "control.cancel"}).fails("rejected/unsupported")

		// Only the row of a client that would reject that says so (R1105).
		ender := team.join("alice", object{"commands": []string{"control.cancel"}})
		ender.emit("t", "session.started")
		ender.do("flush", nil)
		poll.Until(t, "both rows have their commands", func() bool {
			return strings.Count(string(team.listing("/sessions")), `"commands":`) == 2
		})
		for _, row := range decode[struct{ Sessions []object }](t, team.listing("/sessions")).Sessions {
			if (row["ends_sessions"] == false) != (row["session"] == "s") {
				t.Errorf("the row is %v", row)
			}
		}

		alice.begin("command", object{"session": "s", "type": "control.pause"}).fails("refused/unsupported")
		alice.begin("command", object{"session": "s", "type": "run.started"}).fails("usage")
		bob.begin("command", object{"session": "s", "type": vendorCommand}).fails("refused/unauthorized")
		unrouted.fails("refused/no-route")
	})
}

// Covers R4881.
func TestASessionWithAStarTakesCommands(t *testing.T) {
	forEachClient(t, func(t *testing.T, team *team) {
		const session = "lint src/*.js"
		team.start()
		alice := team.join("alice", object{"commands": []string{vendorCommand}})
		alice.emit(session, "session.started")
		alice.do("flush", nil)
		// The replay for the second has the acknowledgement of the first.
		for _, id := range []string{"c1", "c*"} {
			ack := decode[event](t, alice.do("command", object{"session": session, "type": vendorCommand, "id": id}))
			if ack.Type != "control.accepted" || ack.Cause != id {
				t.Errorf("%s gets %s", id, ack.text)
			}
		}
	})
}

// The agent takes the first copy and goes away, so the relay refuses the others (R2762).
func TestACommandThatMayHaveArrivedIsNotCalledRefused(t *testing.T) {
	forEachClient(t, func(t *testing.T, team *team) {
		team.start()
		agent := team.connect(machine.people["alice"].AdapterToken)
		agent.say(relaytest.Event{Session: "s"}.JSON())
		team.await("s", "progress.status")
		pausing := team.join("alice", nil).begin("command", object{"session": "s", "type": "control.pause", "timeout": 3000})
		agent.until(func(e event) bool { return e.Type == "control.pause" })
		must(t, agent.ws.Close())
		pausing.fails("unanswered")
	})
}

// The positions of such a session belong to another emitter, such as an SDK's (R2753, R2759).
func TestSentEventsStayAsTheyAreAndClaimTheirSession(t *testing.T) {
	forEachClient(t, func(t *testing.T, team *team) {
		team.start()
		alice := team.join("alice", object{"commands": []string{"control.pause"}})
		sent := relaytest.Event{ID: "e1", Session: "s", Epoch: 3, Seq: 41}
		alice.do("send", object{"event": json.RawMessage(sent.JSON())})
		alice.do("flush", nil)
		ack := decode[event](t, alice.do("command", object{"session": "s", "type": "control.pause"}))
		if ack.Epoch != 3 || ack.Seq != 41 || ack.SluiceExclusive {
			t.Errorf("the acknowledgement is %s", ack.text)
		}
		if e := team.stored("s")[0]; e.ID != "e1" || e.Seq != 41 || e.Agent != "probe" || e.Capture != "" {
			t.Errorf("the relay has %s", e.text)
		}
	})
}

// The relay closes a socket whose hello has over 64 KiB (R2755).
func TestTheLatestOfManySessionsAreClaimedAgain(t *testing.T) {
	forEachClient(t, func(t *testing.T, team *team) {
		team.start()
		alice := team.join("alice", object{"commands": []string{"control.pause"}})
		var name string
		for i := range 80 {
			name = fmt.Sprint(strings.Repeat("é", 500), i)
			alice.emit(name, "session.started")
		}
		alice.do("flush", nil)
		team.stop()
		team.start()
		ack := team.dial(machine.people["alice"].Token, name).command(relaytest.Event{Type: "control.pause", Session: name})
		if ack.Type != "control.accepted" {
			t.Errorf("the last session's command gets %.200s", ack.text)
		}
	})
}

// R2759, R2760
func TestABusyHandlerHoldsUpNoQuestion(t *testing.T) {
	forEachClient(t, func(t *testing.T, team *team) {
		team.start()
		alice := team.join("alice", object{"commands": []string{vendorCommand, "control.cancel"}})
		asking, question := team.ask(alice, "s", nil)
		stopping, _ := team.ask(alice, "stopped", nil)
		p := team.dial(machine.people["alice"].Token, "s")
		p.say(relaytest.Event{Type: vendorCommand, Session: "s", NoSeq: true, Data: `{"sleep":600000}`}.JSON())
		p.say(relaytest.Event{Type: vendorCommand, Session: "s", NoSeq: true}.JSON())
		poll.Until(t, "the handler starts", func() bool { return len(alice.calls()) > 0 })

		p.respond(question, `{"answer":{"option":"deny"}}`)
		asking.wantAnswer(answer{Option: "deny", By: "alice"})
		team.dial(machine.people["bob"].Token, "stopped").command(relaytest.Event{Type: "control.cancel", Session: "stopped"})
		stopping.fails("cancelled")
		if calls := alice.calls(); len(calls) != 1 {
			t.Errorf("handlers run at the same time: %+v", calls)
		}
	})
}
