package contract

import (
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/auth/signed"
	"github.com/sluice-relay/sluice/internal/testrig/fixture"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

// With real time a delay may end at any moment, so the tests of aepserver show
// that events wait. This one shows that each arrives once and in order.
// Covers R1027 and R1028.
func TestDelayedEventsArriveOnceInOrder(t *testing.T) {
	f := fixture.Start(t, map[string]string{"SLUICE_MIN_DELAY": "10s"})
	s, w := f.Stream(t, "delay=0", relaytest.StreamOptions{}), f.Socket(t, `{"type":"hello","versions":["0.1"]}`)
	w.Subscribe(`{"type":"subscribe","id":"q"}`)
	if got := s.Block().Raw; got != ": delay 10s" {
		t.Fatalf("R1023: the second block is %q", got)
	}
	var events []string
	for seq, typ := range []string{"run.started", "attention.requested", "tool.requested", "tool.completed"} {
		events = append(events, relaytest.Event{Session: "s", Seq: uint64(seq), Type: typ}.JSON())
	}
	f.Post(t, events[0])
	f.Post(t, events[1])
	fixture.WantTexts(t, "the stream, with the question", []string{s.Event().Data, s.Event().Data}, events[:2])
	fixture.WantTexts(t, "the socket, with the question", []string{w.Text(), w.Text()}, events[:2])
	f.Post(t, events[2])
	fixture.WantTexts(t, "the socket, with the pong", w.Barrier(), events[2:3])
	f.Post(t, events[3])
	done := f.Stopping(t)
	fixture.WantTexts(t, "the stream, with the shutdown", fixture.Texts(s.Until(": shutting-down")), events[2:])
	fixture.WantTexts(t, "the socket, with the shutdown", []string{w.Text()}, events[3:])
	w.Frame("closing")
	w.Closes(1001)
	fixture.Drained(t, done)
}

// Covers R1022 and R1026.
func TestDelaysOfGrantsAndClaims(t *testing.T) {
	f := fixture.StartIssuer(t, fixture.IssuerTable+"[[grant]]\nname = 'g'\nmay = ['observe']\ndelay = '2s'\nmin_delay = '500ms'\ntoken = 'listed-token-of-the-test'\n")
	sign := func(delay, minDelay string) string {
		token, err := f.Signer.Sign(signed.Claims{
			Fleet: "blue", May: []string{"observe"}, Expires: time.Now().Add(time.Hour), Delay: delay, MinDelay: minDelay,
		})
		f.Check(err)
		return token
	}
	for _, c := range []struct{ token, query, want string }{
		{"listed-token-of-the-test", "", "2s"},
		{"listed-token-of-the-test", "delay=0", "500ms"},
		{sign("3s", "1s"), "", "3s"},
		{sign("3s", "1s"), "delay=0", "1s"},
		{sign("1h", "never"), "", "10s"},
	} {
		if got := f.Stream(t, c.query, relaytest.StreamOptions{Token: c.token}).Block().Raw; got != ": delay "+c.want {
			t.Errorf("%q: %q, want a delay of %s", c.query, got, c.want)
		}
	}
}

// Covers R1031.
func TestOperatorSeesTheDelay(t *testing.T) {
	f := fixture.Run(t, fixture.Config(t, map[string]string{"SLUICE_DELAY": "10s", "SLUICE_ADMIN": "127.0.0.1:0"}))
	f.AwaitLog(t, "admin listener")
	f.Stream(t, "", relaytest.StreamOptions{})
	f.Post(t, relaytest.Event{Session: "s"}.JSON())
	operator := &fixture.Relay{Addr: fixture.Submatch(t, `msg="admin listener" addr=(\S+)`, f.Log.String())}
	for path, want := range map[string]string{
		"/consumers": "(delay 10s)", "/api/tables": "all (delay 10s)",
		"/consumers?format=json": `"delay_seconds":10,"lag_events":0,"unsent_bytes":0`,
	} {
		poll.Until(t, want+" in "+path, func() bool { return strings.Contains(string(operator.Get(t, path).Body), want) })
	}
}
