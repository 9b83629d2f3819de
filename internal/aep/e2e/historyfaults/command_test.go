package historyfaults

import (
	"context"
	"encoding/json"
	"math/rand/v2"
	"time"

	"github.com/coder/websocket"

	"github.com/sluice-relay/sluice/internal/client"
)

const (
	consumerHello = `{"type":"hello","versions":["0.1"],"role":"consumer"}`
	agentHello    = `{"type":"hello","versions":["0.1"],"role":"emitter","capabilities":{"experimental":{"sessions":["contested"]}}}`
)

// converse sends frames on a new WebSocket, then passes each message to receive
// until the connection or ctx ends.
func converse(ctx context.Context, relay *client.Relay, receive func([]byte), frames ...string) {
	conn, err := relay.DialSocket(ctx)
	if err != nil {
		return
	}
	defer conn.CloseNow()
	for _, frame := range frames {
		_ = conn.Write(ctx, websocket.MessageText, []byte(frame)) // Read fails too
	}
	for {
		_, text, err := conn.Read(ctx)
		if err != nil {
			return
		}
		receive(text)
	}
}

// claim is an agent that holds the contested session for a while. With two of
// them, the session has no, one or two claimants in turn.
func (l *load) claim(ctx context.Context, relay *client.Relay) {
	converse(ctx, relay, func(text []byte) {
		var m struct{ Type, ID string }
		if json.Unmarshal(text, &m) != nil || m.Type != "control.pause" {
			return
		}
		l.delivered.Add(1)
		if _, twice := l.commands.LoadOrStore(m.ID, true); twice {
			l.t.Errorf("command %s was delivered twice", m.ID)
		}
	}, agentHello)
	_ = client.Pause(l.ctx, rand.N(time.Second))
}

// command sends one command, which is never repeated.
func command(ctx context.Context, relay *client.Relay) {
	ctx, cancel := context.WithTimeout(ctx, rand.N(500*time.Millisecond))
	defer cancel()
	converse(ctx, relay, func([]byte) {}, consumerHello, "{"+envelope("control.pause", "contested", rand.Int64())+"}")
}
