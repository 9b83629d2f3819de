package publish

import (
	"context"
	"strings"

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

// checkRights fails if the relay would refuse every event on a new connection, so
// that the caller can keep them for another token.
func (s *stream) checkRights(hello extensions) error {
	isAgent := s.o.Socket.Claims != nil || len(s.o.Socket.Accepts) > 0 // other input may be commands
	if hello.lacks("publish") && (isAgent || hello.lacks("control")) {
		rights := client.Clean(strings.Join(hello.May, ", "))
		return finalError{&client.Refusal{Name: "unauthorized", Text: "the token may not publish, only " + rights}}
	}
	return nil
}
