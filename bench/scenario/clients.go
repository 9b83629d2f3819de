package scenario

import (
	"context"
	"fmt"

	"github.com/sluice-relay/sluice/bench/load"
	"github.com/sluice-relay/sluice/bench/runner"
	"github.com/sluice-relay/sluice/bench/server"
)

// connectTo returns a client with WebSocket consumers of one session, or of all if that is "".
// The trial closes it.
func connectTo(ctx context.Context, t *runner.Trial, relay *server.Server, count int, session string) (*load.Client, error) {
	c, err := load.New(load.Options{Addr: relay.Addr, TLS: relay.TLS(), Timeout: connectTimeout})
	if err != nil {
		return nil, err
	}
	t.Close(c.Close)
	class := load.Class{Name: session, Count: count}
	sluiceTarget{}.consumer(&class, ask{session: session})
	_, err = c.Connect(ctx, []load.Class{class})
	return c, err
}

// runChecked runs a load, and fails on any wrong delivery or lost consumer.
func runChecked(ctx context.Context, c *load.Client, l load.Load) (load.Outcome, error) {
	out, err := c.Run(ctx, l)
	if wrong := out.Lost + out.Repeated + out.Disordered + out.Foreign + out.Corrupt; err == nil && wrong+out.ConnsLost > 0 {
		err = fmt.Errorf("%d deliveries were lost or wrong, and %d consumers were disconnected", wrong, out.ConnsLost)
	}
	return out, err
}
