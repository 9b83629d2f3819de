package firehoseserver

import (
	"github.com/sluice-relay/sluice/codec/firehose"
	"github.com/sluice-relay/sluice/engine/serve"
	"github.com/sluice-relay/sluice/engine/stream"
)

const closeGoingAway = 1001

// Identity implements serve.IdentityHandler. Consumers are anonymous.
func (c *consumer) Identity() serve.Identity { return serve.Identity{Surface: "firehose"} }

// Lag implements serve.FeedHandler. Excluded frames may count too.
func (c *consumer) Lag() (frames int64, subscribed bool) {
	if c.isBehind() {
		frames = int64(c.f.ring.Next() - c.pos)
	}
	return frames, true
}

// Filters implements serve.FeedHandler.
func (c *consumer) Filters() (filters []string) {
	for kind := range firehose.KindInfo {
		if c.exclude&stream.KindsOf(uint8(kind)) != 0 {
			filters = append(filters, "exclude="+firehose.KindName(kind))
		}
	}
	return filters
}

// Disconnect implements serve.DisconnectHandler. It sends no error frame, which
// some clients take as final.
func (c *consumer) Disconnect() {
	c.peer.CloseSocket(closeGoingAway, serve.ReasonOperator, slowCloseTimeout)
}
