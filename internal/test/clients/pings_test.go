package clients

import (
	"testing"
	"time"
)

// silenceButPing is silence, but the gateway goes on sending its own WebSocket pings to the open sockets.
func (g *gateway) silenceButPing() {
	g.silence()
	for _, socket := range g.arrivals("/socket") {
		go func() {
			for err := error(nil); err == nil; {
				time.Sleep(200 * time.Millisecond)
				_, err = socket.conn.Write([]byte{0x89, 0})
			}
		}()
	}
}

// The gateway has lost the relay, and a new connection would work. Covers R3340, R4435.
func TestAGatewaysPingsDoNotEndASilence(t *testing.T) {
	forEachClient(t, func(t *testing.T, team *team) {
		team.start()
		g := team.startGateway()
		alice := team.joinThrough(g, "alice", object{"heartbeat": 1000})
		alice.emit("s", "session.started")
		alice.do("flush", nil)

		// An idle client misses the relay's heartbeat.
		sockets := len(g.arrivals("/socket"))
		g.silenceButPing()
		g.awaitArrivals(t, "/socket", sockets+1)
		alice.emit("s", "progress.status")
		alice.do("flush", nil)

		// A publisher misses its pong.
		g.silenceButPing()
		alice.emit("s", "session.ended")
		alice.do("close", nil)
		team.wantTypes("s", "session.started", "progress.status", "session.ended")
	})
}
