package historyfaults

import (
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/natstest"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
	"github.com/sluice-relay/sluice/internal/testrig/testrelay"
)

// Covers R801, R803, R804, R812, R813, R816.
func TestKillsLoseNothingInCluster(t *testing.T) {
	t.Parallel()
	nats := natstest.Start(t, 3)
	b := newBed(t, 3, "SLUICE_HISTORY=256MiB", "SLUICE_CLUSTER="+nats.URL())
	relay := fault{"a relay", b.killRelay}
	leader := fault{"the stream's leader", func() {
		s := nats.Leader()
		s.Kill()
		b.burst.Store(false)
		b.awaitProgress(1) // the other two must manage without it
		b.awaitCommand()
		s.Start()
	}}
	everything := fault{"everything", func() {
		b.killRelays(nats.Servers[0].Kill, nats.Servers[1].Kill, nats.Servers[2].Kill)
		for _, s := range nats.Servers {
			s.Start()
		}
		b.startRelays()
	}}
	b.run(testrelay.Kills(t, 4), relay, leader, relay, everything, relay)
}

// Covers R807.
func TestClientsOutlastAClusterWithoutQuorum(t *testing.T) {
	t.Parallel()
	nats := natstest.Start(t, 3)
	b := newBed(t, 2, "SLUICE_HISTORY=256MiB", "SLUICE_CLUSTER="+nats.URL())
	b.run(1, fault{"two NATS servers", func() {
		nats.Servers[0].Kill()
		nats.Servers[1].Kill()
		b.burst.Store(false)
		poll.Until(t, "a response with Retry-After", b.busy.Load)
		nats.Servers[0].Start()
		nats.Servers[1].Start()
	}})
}
