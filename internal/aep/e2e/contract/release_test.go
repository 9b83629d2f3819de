package contract

import (
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/fixture"
	"github.com/sluice-relay/sluice/internal/testrig/natstest"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
	"github.com/sluice-relay/sluice/internal/testrig/testrelay"
)

const workersAccess = `
[fleet.default]
owners = true
[[grant]]
name = "workers"
token = "the-token-of-the-workers"
may = ["publish", "observe", "control"]
[[grant]]
name = "other"
token = "the-token-of-another"
may = ["publish"]
`

// Covers R3308, R3310.
func TestAnExclusiveSessionMovesBetweenWorkersAlsoInACluster(t *testing.T) {
	start := func(t *testing.T, env map[string]string) *fixture.Relay {
		env["SLUICE_SURFACES"] = "aep"
		env["SLUICE_ACCESS"] = strings.TrimPrefix(testrelay.Access(t, workersAccess), "SLUICE_ACCESS=")
		return &fixture.Relay{Addr: fixture.Start(t, withTick("100ms", env)).Addr, Token: "the-token-of-the-workers"}
	}
	t.Run("memory", func(t *testing.T) {
		f := start(t, map[string]string{})
		checkHandovers(t, f, f)
	})
	t.Run("file", func(t *testing.T) {
		f := start(t, historyEnv(t))
		checkHandovers(t, f, f)
	})
	t.Run("cluster", func(t *testing.T) {
		env := clusterEnv(natstest.Start(t, 1))
		checkHandovers(t, start(t, env), start(t, env))
	})
}

// checkHandovers gives a session to a worker on a, to one on b, and back.
func checkHandovers(t *testing.T, a, b *fixture.Relay) {
	first, second := a.Socket(t, ""), b.Socket(t, "")
	sender := b.Socket(t, "")
	rows := watchSocket(b.Socket(t, ""), "")
	wantClaims := func(count int) {
		t.Helper()
		sender.Say(`{"type":"roster"}`)
		if got := sender.Text(); strings.Count(got, `"session":"job"`) != count {
			t.Fatalf("want %d claims in %s", count, got)
		}
		row := rows.next()
		for row.Name != "job" || row.Connected != (count > 0) {
			row = rows.next()
		}
	}
	stranger := &fixture.Relay{Addr: b.Addr, Token: "the-token-of-another"}
	for turn, worker := range []*fixture.Socket{first, second, first} {
		event := relaytest.Event{Session: "job", Seq: uint64(turn), Extra: `"sluiceexclusive":true`}.JSON()
		sayConfirmed(worker, event)
		wantClaims(1)
		stop := relaytest.Event{Session: "job", Type: "control.cancel", NoSeq: true}.JSON()
		sender.Say(stop)
		wantJSON(t, "the command", worker.Text(), stop)

		sayConfirmed(worker, `{"type":"release","session":"job"}`)
		wantClaims(0)
		sender.Say(stop)
		wantRefusal(t, sender, stop, "no-route")
		fixture.WantStatusText(t, "another grant", stranger.PostBody(t, "application/json", event), 403, "")
	}
}

// sayConfirmed sends a message and a ping, and wants only the pong.
func sayConfirmed(w *fixture.Socket, text string) {
	w.T.Helper()
	w.Say(text)
	w.Say(`{"type":"ping"}`)
	wantJSON(w.T, "the answer", w.Text(), `{"type":"pong"}`)
}
