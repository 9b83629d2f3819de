package erasing

import (
	"fmt"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/testrig/natstest"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
)

// Covers R4400.
func TestANodeThatWasCutOffStoresNothingOfAnErasedFleetInCluster(t *testing.T) {
	t.Parallel()
	servers := natstest.Start(t, 1)
	link := natstest.NewLink(t, servers.Servers[0], 0)
	eraser := newNode(t, withHistory, "SLUICE_CLUSTER="+servers.URL()).start(program)
	n := newNode(t, withHistory, "SLUICE_CLUSTER="+link.URL()).start(program)
	n.publish("acme", formerMark)
	agent := n.as("acme").Socket(t, claimingHello)

	link.Cut()
	agent.Say(fmt.Sprintf(`{"aep":"0.1","id":"late","type":"run.started","time":%q,"source":"test","agent":"a","session":%q,"run":"r","seq":0}`,
		time.Now().UTC().Format(time.RFC3339), formerMark))
	eraser.erase()
	link.Mend()
	poll.Until(t, "the node stores events again", func() bool {
		return n.do("plain", "DELETE /sessions?fleet=default&session=none", "").Status == 200
	})
	n.publish("stays", otherMark)
	n.publish("acme", nextMark)
	for _, reader := range []*node{n, eraser} {
		reader.wantMarks("acme", nextMark)
		reader.wantMarks("stays", otherMark)
	}
}
