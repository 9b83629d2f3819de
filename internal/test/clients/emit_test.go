package clients

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/auth/signed"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

// R2753
func TestASessionFillsInTheEnvelope(t *testing.T) {
	forEachClient(t, func(t *testing.T, team *team) {
		team.start()
		alice := team.join("alice", object{"agent": "coder"})
		alice.emit("s", "session.started")
		id := decode[string](t, alice.do("emit", object{"session": "s", "type": "run.started", "data": object{"prompt": "<é>"}, "attributes": object{"run": "r1"}}))
		alice.begin("emit", object{"session": "s", "type": "run.started", "attributes": object{"seq": 7}}).fails("usage")
		alice.begin("emit", object{"session": "s", "type": "control.cancel"}).fails("usage")
		alice.begin("emit", object{"session": "s", "type": "run.started", "data": object{"prompt": strings.Repeat("é", 600_000)}}).fails("usage")
		alice.do("emit", object{"session": "s", "type": "session.ended", "data": object{"reason": "normal"}, "attributes": object{"capture": "metadata"}})
		alice.emit("s", "session.started")
		alice.do("emit", object{"session": "open", "shared": true, "type": "session.started"})
		alice.do("close", nil)
		alice.begin("emit", object{"session": "s", "type": "run.started"}).fails("usage")
		alice.do("close", nil)

		events := team.wantTypes("s", "session.started", "run.started", "session.ended", "session.started")
		for i, capture := range []string{"", "full", "metadata"} {
			e := events[i]
			_, err := time.Parse(time.RFC3339, e.Time)
			isPlaced := e.Seq == int64(i) && e.Epoch == events[0].Epoch && e.Epoch > 0
			isNamed := e.Agent == "coder" && strings.HasSuffix(e.Source, "/agent/coder/session/s") && e.SluiceOwner == "alice"
			if err != nil || !isPlaced || !isNamed || e.Capture != capture || !e.SluiceExclusive {
				t.Errorf("event %d is %s", i, e.text)
			}
		}
		if e := events[1]; e.ID != id || e.Run != "r1" || decode[object](t, e.Data)["prompt"] != "<é>" {
			t.Errorf("emit returns %q for %s", id, e.text)
		}
		if e := events[3]; e.Seq != 0 || e.Epoch <= events[0].Epoch {
			t.Errorf("the session starts again with %s", e.text)
		}
		if e := team.await("open", "session.started"); e.SluiceExclusive {
			t.Errorf("a shared session has %s", e.text)
		}
	})
}

// R2750, R2754, R2756
func TestAnInvalidEventIsReportedAndOthersGoOn(t *testing.T) {
	forEachClient(t, func(t *testing.T, team *team) {
		team.start()
		alice := team.join("alice", nil)
		alice.emit("s", "session.started")
		alice.emit("s", "log.emitted")
		alice.emit("s", "session.ended")
		if f := alice.begin("flush", nil).fails("refused/invalid-event"); !strings.Contains(f.Message, "categor") {
			t.Errorf("the message lacks the relay's reason: %s", f.Message)
		}
		alice.awaitProblem("refused")
		alice.do("flush", nil)
		team.wantTypes("s", "session.started", "session.ended")

		alice.begin("send", object{"event": object{"type": "run.started"}}).fails("usage")
		alice.do("send", object{"event": json.RawMessage(relaytest.Event{Session: "t", NoSeq: true}.JSON())})
		alice.begin("close", nil).fails("refused/invalid-event")
	})
}

// R2750, R2754
func TestTheQueueIsBoundedWhileTheRelayIsAway(t *testing.T) {
	const maxPending, size = 100_000, 1000
	forEachClient(t, func(t *testing.T, team *team) {
		alice := team.join("alice", object{"max_pending": maxPending, "timeout": 1000})
		status := object{"session": "s", "type": "progress.status", "data": object{"message": strings.Repeat("é", size/2)}, "count": 1000}
		queued := alice.begin("emit", status).fails("full").Done
		if queued > maxPending/size || queued < maxPending/size/2 {
			t.Fatalf("the client has queued %d events of %d bytes", queued, size)
		}
		if f := alice.begin("flush", nil).fails("unreachable"); !strings.Contains(f.Message, strings.TrimPrefix(team.url, "https://")) {
			t.Errorf("the message lacks the address: %s", f.Message)
		}

		team.start()
		alice.retry("flush", nil)
		alice.emit("s", "session.ended")
		alice.retry("flush", nil)
		if events := team.stored("s"); len(events) != queued+1 || events[queued].Seq != int64(queued) {
			t.Errorf("the relay has %d events after %d were queued", len(events), queued+1)
		}
	})
}

// The timeout outlasts the test, so a call that waits fails it (R2754).
func TestAFullQueueCanFailAtOnce(t *testing.T) {
	forEachClient(t, func(t *testing.T, team *team) {
		alice := team.join("alice", object{"max_pending": 10_000, "timeout": 3_600_000, "fail_when_full": true})
		alice.openReply("s", "m", "begun")
		text := strings.Repeat("x", 1000)
		status := object{"session": "s", "type": "progress.status", "data": object{"message": text}, "count": 100}
		queued := alice.begin("emit", status).fails("full").Done
		large := object{"message": text + text}
		alice.begin("send", object{"event": object{"id": "e", "type": "progress.status", "data": large}}).fails("full")
		alice.begin("write", object{"id": "m", "pieces": []string{text + text}}).fails("full")

		// A pipe still waits, and the end of a reply needs no room.
		alice.openReply("t", "piped")
		piping := alice.begin("pipe", object{"id": "piped", "pieces": []string{text + text}})
		alice.do("end", object{"id": "m"})
		wantNothing(piping)
		team.start()
		piping.result()
		alice.do("flush", nil)
		if events := team.stored("s"); len(events) != queued+2 {
			t.Errorf("the relay has %d events after %d were queued", len(events), queued+2)
		}
	})
}

// R2754, R2760, R2762, R2763
func TestEveryCallGivesUpOnAWrongAddress(t *testing.T) {
	forEachClient(t, func(t *testing.T, team *team) {
		alice := team.join("alice", object{"timeout": 500})
		alice.do("follow", nil)
		for _, c := range []call{
			alice.begin("next", nil),
			alice.begin("ask", object{"session": "s", "prompt": "Deploy?"}),
			alice.begin("command", object{"session": "s", "type": "control.pause", "timeout": 500}),
		} {
			c.fails("unreachable")
		}
		alice.begin("close", nil).fails("unreachable")
	})
}

// R2750, R2755, R2757
func TestAWrongTokenFailsAtOnce(t *testing.T) {
	const patient = 600_000 // longer than the test waits
	forEachClient(t, func(t *testing.T, team *team) {
		team.start()
		const secret = "a-token-that-the-relay-does-not-know"
		d := team.driver("SLUICE_URL=" + team.url)
		d.do("connect", object{"token": secret, "timeout": patient})
		d.emit("s", "session.started")
		d.do("follow", nil)
		for _, c := range []call{
			d.begin("flush", nil),
			d.begin("next", nil),
			d.begin("command", object{"session": "s", "type": "control.pause", "timeout": patient}),
		} {
			if f := c.fails("unauthorized"); strings.Contains(f.Message, secret) {
				t.Errorf("%s quotes the token: %s", c.op, f.Message)
			}
		}
		d.begin("emit", object{"session": "s", "type": "session.ended"}).fails("unauthorized")

		reader := team.driver()
		reader.do("connect", object{"url": team.url, "token": team.sign(signed.Claims{Subject: "wall", May: []string{"observe"}})})
		if f := reader.begin("ask", object{"session": "s", "prompt": "Deploy?"}).fails("unauthorized"); !strings.Contains(f.Message, "publish") {
			t.Errorf("the message lacks the missing right: %s", f.Message)
		}
	})
}
