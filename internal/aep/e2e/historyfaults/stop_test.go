package historyfaults

import (
	"crypto/rand"
	"fmt"
	"net"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/fixture"
	"github.com/sluice-relay/sluice/internal/testrig/natstest"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
	"github.com/sluice-relay/sluice/internal/testrig/testrelay"
)

// The other node's heartbeats keep arriving, so the connection does not look dead.
//
// Covers R464, R4735.
func TestClusterNodeStopsWhileItOnlyReceives(t *testing.T) {
	t.Parallel()
	nats := natstest.Start(t, 1)
	link := natstest.NewLink(t, nats.Servers[0], 0)
	testrelay.SpawnKilled(t, "SLUICE_CLUSTER="+nats.URL())
	node := testrelay.SpawnKilled(t, "SLUICE_CLUSTER="+link.URL())
	release, _ := link.HoldRequests()
	defer release()
	fixture.NoError(t, node.Stop())
}

// The request would take minutes to cross the link.
//
// Covers R464, R4735.
func TestClusterNodeStopsInTheMiddleOfASlowCommit(t *testing.T) {
	t.Parallel()
	link := natstest.NewLink(t, natstest.Start(t, 1).Servers[0], 0)
	node := testrelay.SpawnKilled(t, "SLUICE_CLUSTER="+link.URL())
	const rate = 64 << 10
	link.SetRate(rate)
	var body strings.Builder
	for seq := 0; body.Len() < 12<<20; seq++ {
		fmt.Fprintf(&body, `{"aep":"0.1","id":"%d","type":"tool.completed","time":"2026-01-01T00:00:00Z","source":"urn:t","agent":"a","session":"s","seq":%[1]d,"data":{"text":"`, seq)
		for range 1000 {
			body.WriteString(rand.Text())
		}
		body.WriteString("\"}}\n")
	}
	conn, err := net.Dial("tcp", node.Addr)
	fixture.NoError(t, err)
	defer conn.Close()
	_, err = fmt.Fprintf(conn, "POST /events HTTP/1.1\r\nHost: localhost\r\nAEP-Version: 0.1\r\n"+
		"Content-Type: application/x-ndjson\r\nContent-Length: %d\r\n\r\n%s", body.Len(), &body)
	fixture.NoError(t, err)
	poll.Until(t, "the commit is on its way", func() bool { return link.Taken() > rate })
	fixture.NoError(t, conn.(*net.TCPConn).SetLinger(0))
	fixture.NoError(t, conn.Close()) // or the stop would wait for the request
	fixture.NoError(t, node.Stop())
}
