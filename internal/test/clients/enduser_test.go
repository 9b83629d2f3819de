package clients

import (
	"fmt"
	"testing"

	"github.com/sluice-relay/sluice/internal/auth/signed"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

// sessionList is what sessions returns.
type sessionList struct {
	Sessions []struct {
		Session, Run string
		Questions    []event
	}
	Cursor     string
	Incomplete bool
}

func (d *driver) sessions(filter object) sessionList {
	d.t.Helper()
	return decode[sessionList](d.t, d.do("sessions", object{"filter": filter}))
}

// finished returns an event for send.
func finished(session, typ string) object {
	return object{
		"aep": "0.1", "id": relaytest.NewID(), "type": typ, "time": "2026-01-01T00:00:00Z",
		"source": "urn:emitter", "agent": "client", "session": session, "seq": 0,
	}
}

// R3400, R3401, R3405
func TestAUserFollowsAndStopsHerOwnAgent(t *testing.T) {
	forEachClient(t, func(t *testing.T, team *team) {
		team.start()
		server, ann := team.driver(), team.driver()
		server.do("connect", object{"url": team.url, "token": team.sign(signed.Claims{Subject: "alice"}), "commands": []string{vendorCommand}})
		ann.do("connect", object{"url": team.url, "token": team.sign(signed.Claims{Subject: "alice", Filter: `{"chatuser":"ann"}`})})
		checkAttributes(server)
		checkRuns(team, server, ann)

		// The acknowledgement comes after the release.
		ann.do("command", object{"session": "chat", "type": vendorCommand, "data": object{"emit": "session.ended"}})
		server.do("release", object{"handle": "chat"})
		server.do("emit", object{"handle": "chat", "type": "progress.status"})
		server.do("flush", nil)
		for _, e := range team.stored("chat") {
			if e.ChatUser != "ann" {
				t.Errorf("an event lacks the session's attribute: %s", e.text)
			}
		}
		checkPages(team, server)
	})
}

// checkAttributes opens the sessions chat, which is Ann's, and other.
func checkAttributes(server *driver) {
	for _, wrong := range []object{
		{"run": "r"},
		{"capture": "none"},
		{"seq": 1},
		{"sluiceby": "x"},
		{"sluiceexclusive": false},
		{"sluiceowner": "x"},
		{"chatUser": "x"},
		{"a": 1.5},
		{"a": object{}},
	} {
		server.begin("session", object{"session": "chat", "attributes": wrong}).fails("usage")
	}
	for range 2 {
		server.do("session", object{"session": "chat", "as": "chat", "attributes": object{"chatuser": "ann", "sluiceproject": "shop", "tier": 1}})
	}
	ben := object{"chatuser": "ben"}
	server.begin("session", object{"session": "chat", "attributes": ben}).fails("usage")
	server.begin("emit", object{"session": "chat", "type": "run.started", "attributes": ben}).fails("usage")
	server.begin("reply", object{"session": "chat", "attributes": ben}).fails("usage")
	server.do("session", object{"session": "other", "attributes": ben})
	server.emit("other", "session.started")
	server.do("flush", nil)
}

func checkRuns(team *team, server, ann *driver) {
	t := team.t
	server.do("emit", object{"session": "chat", "type": "run.started", "attributes": object{"run": "r1", "chatuser": "ann"}})
	asking := map[string]call{"": server.begin("ask", object{"session": "chat", "prompt": prompt})}
	for _, run := range []string{"r1", "r2", "r3", "r4", "r5"} {
		asking[run] = server.begin("ask", object{"session": "chat", "prompt": prompt, "run": run, "step": "s", "cause": "c"})
	}
	var list sessionList
	poll.Until(t, "her session has all questions", func() bool {
		list = ann.sessions(object{})
		return len(list.Sessions) == 1 && len(list.Sessions[0].Questions) == len(asking)
	})
	questions := map[string]event{}
	for _, q := range list.Sessions[0].Questions {
		questions[q.Run] = q
	}
	if q := questions["r2"]; list.Sessions[0].Run != "r1" || q.Step != "s" || q.Cause != "c" {
		t.Fatalf("the list is %+v", list)
	}

	stop := func(scope string) {
		ann.do("command", object{"session": "chat", "type": "control.cancel", "data": object{"scope": scope}, "attributes": object{"run": "r1"}})
	}
	stop("run")
	asking["r1"].fails("cancelled")
	asking[""].fails("cancelled")
	server.do("emit", object{"session": "chat", "type": "run.finished", "attributes": object{"run": "r3"}})
	asking["r3"].fails("cancelled")
	end := finished("chat", "run.failed")
	end["run"], end["chatuser"] = "r4", "ann"
	server.do("send", object{"event": end})
	asking["r4"].fails("cancelled")
	ann.do("command", object{
		"session": "chat", "type": "control.attention.respond", "question": questions["r2"], "data": object{"answer": object{"option": "allow"}},
	})
	if !decode[answer](t, asking["r2"].result()).Allowed {
		t.Error("the question of another run is not allowed")
	}
	stop("session")
	asking["r5"].fails("cancelled")

	ann.do("follow", object{"cursor": list.Cursor, "filter": object{"type": []string{"attention.resolved", "attention.answered"}}})
	for _, outcome := range ann.next(len(asking) + 1) {
		if e := outcome.Event; e.Subject != questions[e.Run].ID {
			t.Errorf("an outcome lacks its question's run: %s", e.text)
		}
	}
}

func checkPages(team *team, reader *driver) {
	const count = 1001 // one more than a page has
	p := team.connect(machine.people["bob"].AdapterToken)
	for i := range count {
		p.say(relaytest.Event{Type: "session.started", Agent: "many", Session: fmt.Sprint("s", i)}.JSON())
	}
	p.say(`{"type":"ping"}`)
	p.until(func(e event) bool { return e.Type == "pong" })
	poll.Until(team.t, "all pages are listed", func() bool {
		list := reader.sessions(object{"agent": "many"})
		return len(list.Sessions) == count && !list.Incomplete
	})
	if list := decode[sessionList](team.t, reader.do("sessions", object{"since": "2200-01-01T00:00:00+00:00"})); len(list.Sessions) > 0 {
		team.t.Errorf("%d sessions are from the future", len(list.Sessions))
	}
	reader.begin("sessions", object{"filter": object{"time": "now"}}).fails("refused/invalid-filter")
}
