package cluster

import (
	"fmt"
	"slices"

	"github.com/nats-io/nats.go"
)

// maxRecheckBeats bounds the pause between two rechecks, in heartbeats. NATS logs each refusal.
const maxRecheckBeats = 10

// keepRechecking reconnects once NATS gives back what it has taken: the right to a lasting
// subscription, or a larger max_payload. NATS tells a client of neither (R4738).
//
// While the loss lasts, the node keeps its connection and stays ready. It works in part, and the
// other nodes may have the same user.
func (c *connection) keepRechecking() {
	var largest int64
	for pause := c.cfg.Heartbeat; ; {
		// After a failed handshake, the client has the server's limit instead of the account's.
		if payload := c.client().MaxPayload(); c.client().IsConnected() {
			largest = max(largest, payload)
		}
		if !sleep(c.ctx, pause) {
			return
		}
		client := c.client()
		denied := client.deniedSubjects()
		mayRise := c.wasTooLarge.Swap(false) || client.MaxPayload() < largest
		if len(denied) == 0 && !mayRise {
			pause = c.cfg.Heartbeat
			continue
		}
		pause = min(2*pause, maxRecheckBeats*c.cfg.Heartbeat)
		if !client.IsConnected() {
			continue
		}
		if slices.ContainsFunc(denied, client.isAllowedAgain) || (mayRise && c.offeredPayload() > client.MaxPayload()) {
			c.cfg.Logger.Info("NATS has restored a permission or its max_payload; reconnecting")
			_ = client.ForceReconnect() // a closed client is replaced instead
		}
	}
}

// isAllowedAgain tries a subscription that NATS has denied. The client is in use, so another error
// may replace a denial. Any error therefore counts as one.
func (c *client) isAllowedAgain(subject string) bool {
	reported, err := c.try(permission{verb: subscribeTo, subject: subject})
	return reported == nil && err == nil
}

// offeredPayload returns the max_payload that a new connection gets, or 0 if there is none.
func (c *connection) offeredPayload() int64 {
	nc, err := nats.Connect(c.cfg.URL, dialOptions(c.cfg, new(netLink))...)
	if err != nil {
		c.log.reported(fmt.Errorf("cannot connect to see whether max_payload has risen: %w", err))
		return 0
	}
	defer nc.Close()
	if nc.FlushTimeout(requestTimeout) != nil { // an account's own limit follows the handshake
		return 0
	}
	return nc.MaxPayload()
}
