package keeper_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/auth"
	"github.com/sluice-relay/sluice/internal/testrig/aeptest"
)

// wait sends some calls that wait, under keys with a prefix.
func (n *node) wait(who, prefix string, count int) (calls []*aeptest.Wire) {
	for i := range count {
		calls = append(calls, n.send(who, "POST /questions", bodyOf(fmt.Sprint(prefix, i), object{"wait_ms": 20_000})))
	}
	return calls
}

// wantWaiting checks how many calls wait, and that the others were refused.
func wantWaiting(t *testing.T, calls []*aeptest.Wire, want int, limit string) {
	t.Helper()
	waiting := 0
	for _, w := range calls {
		if text := w.Text(); text == "" {
			waiting++
		} else {
			wantParts(t, text, " 429 ", "Retry-After: 5", "Connection: close", limit)
		}
	}
	wantEqual(t, "waiting calls", waiting, want)
}

// Covers R5016.
func TestFleetsShareHalfOfTheConnectionsForTheirWaits(t *testing.T) {
	withNode(t, func(t *testing.T, n *node) {
		n.Config.Auth.SetCapacity(func() auth.Capacity { return auth.Capacity{Limit: 12, Setting: "SLUICE_MAX_CONNS"} })
		blue := n.wait("ci", "k", 8)
		wantWaiting(t, blue, 6, "SLUICE_MAX_CONNS")
		red := n.wait("red", "r", 5)
		wantWaiting(t, red, 3, "SLUICE_MAX_CONNS")
		wantWaiting(t, blue[:6], 3, "SLUICE_MAX_CONNS")

		// The refused call has asked, and one that need not wait is not refused.
		n.command("ada", allow(n.events("k7")[1]), "accepted")
		n.want("k7", "allow by ada", object{"wait_ms": 20_000})

		for _, w := range red {
			w.Reset()
		}
		n.Elapse(0)
		wantWaiting(t, n.wait("ci", "later", 4), 3, "SLUICE_MAX_CONNS")
	})
}

// Covers R3500 and R5016.
func TestWaitsGetHalfOfAFleetsConnectionsAndNoneOfATokens(t *testing.T) {
	withNode(t, func(t *testing.T, n *node) {
		access, err := auth.ParseAccess("access.toml", []byte("[fleet.blue]\nmax_connections = 6\n"+
			"[[grant]]\nname = 'ci'\nfleet = 'blue'\ntoken = 't-ci'\nmay = ['publish', 'observe']\nmax_connections = 1\n"+
			"[[grant]]\nname = 'ada'\nfleet = 'blue'\ntoken = 't-ada'\nmay = ['observe']\n"))
		n.check(err)
		_, err = n.Config.Auth.Load(nil, access)
		n.check(err)
		calls := n.wait("ci", "k", 5)
		wantWaiting(t, calls, 3, "max_connections")
		follow := func(who string) string { return read(n.send(who, "GET /stream", "")).Status }
		wantEqual(t, "streams", strings.Join([]string{follow("ci"), follow("ada"), follow("ada"), follow("ada")}, " "), "200 200 200 429")

		wantEqual(t, "the state", n.withdraw("ci", "k0"), "withdrawn")
		wantEqual(t, "a stream in the place of a wait", follow("ada"), "200")
		wantWaiting(t, n.wait("ci", "later", 1), 0, "max_connections")
	})
}

// Covers R5016.
func TestOnlyAShutdownClosesAWaitersConnection(t *testing.T) {
	withNode(t, func(t *testing.T, n *node) {
		calls := n.wait("ci", "k", 2)
		n.withdraw("ci", "k0")
		wantEqual(t, "closed after a change", strings.Contains(calls[0].Text(), "Connection: close"), false)
		n.Surface.StopWaiting() // before the loop has heard of the shutdown
		n.Elapse(0)
		for _, w := range append(n.wait("ci", "late", 1), calls[1]) {
			wantParts(t, w.Text(), " 200 ", "Connection: close", `"open"`)
		}
	})
}
