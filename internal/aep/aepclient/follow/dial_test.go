package follow

import (
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
	"github.com/sluice-relay/sluice/internal/testrig/testrelay"
)

// Covers R4256.
func TestFirstSocketOpensDuringDiscovery(t *testing.T) {
	relay := testrelay.SpawnKilled(t)
	mustPublish(t, relay.Addr, round(1, 0)...)
	gate := relaytest.StartGate(t, relay.Addr, 2)
	c := newCollector()
	r := startFollow(t, Options{Relay: at(t, strings.TrimPrefix(gate.URL, "http://")), Socket: true, All: true}, c)
	c.awaitEvents(t, 1)
	if err := r.end(t); err != nil || gate.Requests() != "/.well-known/aep /socket" {
		t.Errorf("error %v, requests %q", err, gate.Requests())
	}
}

// The discovery's idle connection must not keep the socket out. Covers R4462.
func TestSocketWorksWithOneConnection(t *testing.T) {
	t.Parallel()
	relay := testrelay.SpawnKilled(t)
	mustPublish(t, relay.Addr, round(1, 0)...)
	front := strings.TrimPrefix(relaytest.StartOneConnection(t, relay.Addr), "http://")
	c := newCollector()
	r := startFollow(t, Options{Relay: at(t, front), Socket: true, All: true}, c)
	c.awaitEvents(t, 1)
	if err := r.end(t); err != nil {
		t.Error(err)
	}
}

// net/http pools the connections of handshakes apart, so an idle one keeps the discovery out. Covers R4462.
func TestIdleConnectionOfAHandshakeGivesWay(t *testing.T) {
	t.Parallel()
	relay := testrelay.SpawnKilled(t)
	mustPublish(t, relay.Addr, round(1, 0)...)
	front := at(t, strings.TrimPrefix(relaytest.StartOneConnection(t, relay.Addr), "http://"))
	if _, err := front.Dial(t.Context(), "/no-socket", nil, nil); err == nil {
		t.Fatal("the relay has upgraded an unknown path")
	}
	c := newCollector()
	r := startFollow(t, Options{Relay: front, All: true}, c)
	c.awaitEvents(t, 1)
	if err := r.end(t); err != nil {
		t.Error(err)
	}
}
