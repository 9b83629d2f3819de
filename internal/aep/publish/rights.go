package publish

import (
	"context"

	"github.com/sluice-relay/sluice/internal/client"
)

// Rights returns the rights of the relay's token (R642). They are nil if the token
// has no grant that limits it.
func Rights(ctx context.Context, relay *client.Relay) ([]string, error) {
	conn, err := dial(ctx, relay, newHello("emitter", "", "", nil))
	if err != nil {
		return nil, err
	}
	_ = conn.ws.CloseNow() // nothing was sent
	return conn.hello.May, nil
}
