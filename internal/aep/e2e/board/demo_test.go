package board

import (
	"io"
	"testing"

	"github.com/sluice-relay/sluice/internal/aep/aepclient/demo"
	"github.com/sluice-relay/sluice/internal/aep/aepclient/demo/fleet"
	"github.com/sluice-relay/sluice/internal/client"
)

// playDemo runs one simulated agent in the fleet blue until the test ends.
func playDemo(t *testing.T, addr string) {
	t.Helper()
	relay, err := client.New(addr, "secret-blue")
	if err != nil {
		t.Fatal(err)
	}
	ended := make(chan error, 1)
	go func() {
		ended <- demo.Run(t.Context(), demo.Options{
			Relay: relay, Fleet: fleet.Config{Seed: 1, Agents: 1, Rate: 20}, Status: io.Discard,
		})
	}()
	t.Cleanup(func() {
		if err := <-ended; err != nil {
			t.Errorf("the demo: %v", err)
		}
		relay.HTTP.CloseIdleConnections()
	})
}
