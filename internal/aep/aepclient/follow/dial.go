package follow

import (
	"context"
	"sync/atomic"

	"github.com/coder/websocket"

	"github.com/sluice-relay/sluice/internal/client"
)

// dialing is a WebSocket whose handshake may begin before its reader exists.
type dialing struct {
	// Immutable after construction.
	task *client.Task[*websocket.Conn]

	// Atomic.
	watch atomic.Pointer[client.Watchdog] // the reader's
}

// startDialing begins the handshake. The caller must close the result.
func startDialing(ctx context.Context, relay *client.Relay) *dialing {
	d := new(dialing)
	// One read of a compressed message may wait for 32 KiB, so the connection's own bytes count.
	ctx = client.OnProgress(ctx, func(int) {
		if watch := d.watch.Load(); watch != nil {
			watch.Extend()
		}
	})
	d.task = client.Start(ctx, relay.Observed().DialSocket)
	return d
}

// wait returns the socket, whose bytes then extend watch.
func (d *dialing) wait(ctx context.Context, watch *client.Watchdog) (*websocket.Conn, error) {
	d.watch.Store(watch)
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
