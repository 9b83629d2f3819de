package follow

import (
	"context"
	"math"

	"github.com/coder/websocket"

	"github.com/sluice-relay/sluice/engine/client/transport"
	"github.com/sluice-relay/sluice/internal/client"
)

// dialing is a WebSocket whose handshake may begin before its reader exists. It is immutable.
type dialing struct {
	task *client.Task[*websocket.Conn]
	// wire times the connection's own bytes, because one read of a compressed message may wait for 32 KiB.
	wire *transport.Wire
}

// startDialing begins the handshake. The caller must close the result.
func startDialing(ctx context.Context, relay *client.Relay) *dialing {
	wire := transport.NewWire(func() {})
	wire.SetWindow(math.MaxInt) // a subscription goes out as one frame
	// The discovery's connection may still count against a limit, even if it has just been closed.
	// Every attempt begins with a discovery, so a refused handshake is repeated here (R4460).
	ctx = client.WithRelease(ctx, func() {})
	task := client.Start(ctx, func(ctx context.Context) (conn *websocket.Conn, err error) {
		err = relay.InTurn(ctx, func() error {
			conn, err = relay.Observed().DialWire(ctx, wire)
			return err
		})
		return conn, err
	})
	return &dialing{task, wire}
}

// wait returns the socket.
func (d *dialing) wait(ctx context.Context) (*websocket.Conn, error) {
	defer context.AfterFunc(ctx, d.task.Stop)()
	return d.task.Wait()
}

// close ends the handshake or the socket. It does nothing if d is nil.
func (d *dialing) close() {
	if d == nil {
		return
	}
	d.task.Stop()
	if conn, err := d.task.Wait(); err == nil {
		_ = conn.CloseNow() // no closing handshake is needed
	}
}
