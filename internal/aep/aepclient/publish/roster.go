package publish

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/sluice-relay/sluice/internal/client"
)

// ErrNodeMissing means that a cluster cannot list its claims, because a node does not answer.
var ErrNodeMissing = errors.New("a node does not answer")

// RosterEntry is a connection's claim on a session.
type RosterEntry struct{ Session, Agent string }

// Roster returns the claims that the relay's token may see, on all nodes (R380).
func Roster(ctx context.Context, relay *client.Relay) ([]RosterEntry, error) {
	h := newHello("consumer", "", "", nil)
	h.next = [][]byte{[]byte(`{"type":"roster","id":"claims"}`)}
	conn, err := dial(ctx, relay, h)
	if err != nil {
		return nil, err
	}
	defer conn.abandon() // a closing handshake would take a round trip
	for {
		switch m, err := conn.read(ctx); {
		case err != nil:
			return nil, err
		case m.Type == "error" && m.Code == "unavailable":
			return nil, fmt.Errorf("%w: %s", ErrNodeMissing, client.Clean(m.Detail))
		case m.Type == "error":
			return nil, fmt.Errorf("the relay says %s", m.why())
		case m.Type == "roster":
			var roster struct{ Entries []RosterEntry }
			err := json.Unmarshal(m.text, &roster)
			return roster.Entries, err
		}
	}
}
