package report

import (
	"fmt"
	"net/netip"
	"time"

	"github.com/sluice-relay/sluice/engine/serve"
)

// Load is a surface's delivery on one loop, or on all.
type Load struct {
	Deliveries, Shed int64 // since the start
	// Behind counts the consumers that are behind, and LagEvents is their
	// highest lag.
	Behind, LagEvents int64
	Worst             SlowConsumer
	// Rank decides which loop's Worst is the worst of all.
	Rank int64
	// CatchUp is the part of Behind that reads from a cursor.
	CatchUp CatchUp
}

// CatchUp sums up the readers that catch up from a cursor (R3140).
type CatchUp struct {
	Readers    int64
	NotGaining int64         // of those
	Lag        time.Duration // of the one that is furthest back
}

// SlowConsumer is a copy of what identifies a consumer, for use off its loop.
type SlowConsumer struct {
	serve.Identity
	QueuedBytes int64
	remote      netip.AddrPort
	client      netip.Addr // differs from remote behind a trusted proxy
}

// LoadOf describes a loop's slow consumers, ranked by events. Loop only.
func LoadOf(l serve.SlowConsumers) Load {
	r := Load{Behind: int64(l.Count), LagEvents: l.Events, Rank: l.Events}
	if p := l.Worst; p != nil && !p.Gone() {
		r.Worst = SlowConsumer{remote: p.RemoteAddr(), client: p.ClientAddr(), QueuedBytes: p.QueuedBytes()}
		if h, ok := p.Member().Owner().(serve.IdentityHandler); ok {
			r.Worst.Identity = h.Identity()
		}
	}
	return r
}

// Add merges another loop's load.
func (l *Load) Add(o *Load) {
	if o.Rank > l.Rank {
		l.Worst, l.Rank = o.Worst, o.Rank
	}
	l.Deliveries += o.Deliveries
	l.Shed += o.Shed
	l.Behind += o.Behind
	l.LagEvents = max(l.LagEvents, o.LagEvents)
	l.CatchUp.Readers += o.CatchUp.Readers
	l.CatchUp.NotGaining += o.CatchUp.NotGaining
	l.CatchUp.Lag = max(l.CatchUp.Lag, o.CatchUp.Lag)
}

// String describes the consumer for a moment.
func (l SlowConsumer) String() string {
	text := "at a Unix socket"
	if l.client.IsValid() {
		text = "at " + ClientText(l.client, l.remote)
	}
	if l.Name != "" {
		text = fmt.Sprintf("%.60q %s", l.Name, text)
	}
	if l.Grant != "" {
		text += fmt.Sprintf(" (grant %.60q, fleet %s)", l.Grant, l.Fleet)
	}
	return text
}
