package scenario

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"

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

// get returns the body of a response with status 200. As a browser does, it offers and decodes
// gzip, and keeps its connection.
func get(ctx context.Context, url string) (io.ReadCloser, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return nil, err
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return nil, err
	}
	if response.StatusCode != http.StatusOK {
		return nil, errors.Join(fmt.Errorf("GET %s: %s", url, response.Status), response.Body.Close())
	}
	return response.Body, nil
}
