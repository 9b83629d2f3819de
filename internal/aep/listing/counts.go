package listing

import (
	"strconv"
	"time"

	"github.com/sluice-relay/sluice/internal/aep/hub"
	"github.com/sluice-relay/sluice/internal/auth"
)

// Counts are the numbers of /healthz and /connections (R50, R52).
type Counts struct {
	Sessions    int
	Streams     int64 // live SSE streams
	Subscribers int64 // streams plus WebSocket subscriptions
	Connections int64 // WebSockets, including those before hello
	UptimeS     int64
}

// Counts returns the current numbers of all fleets. Any goroutine.
func (o Overview) Counts() Counts { return o.count(o.hub.All()) }

// CountsFor returns the counts of sessions, subscribers and connections in the fleets that the
// grant g sees, and true. The counts cannot be restricted to a filter, so a grant with a filter
// gets only the uptime, and false. So does a grant that has neither the observe nor the operate
// right. Any goroutine.
func (o Overview) CountsFor(g *auth.Grant) (Counts, bool) {
	if g.Filter != nil || (!g.Can(auth.Observe) && !g.Can(auth.Operate)) {
		return o.count(nil), false
	}
	return o.count(o.hub.FleetsOf(g)), true
}

func (o Overview) count(fleets []*hub.Fleet) Counts {
	c := Counts{UptimeS: int64(time.Since(o.hub.Started) / time.Second)}
	for _, f := range fleets {
		live := f.Streams.Load()
		c.Sessions += f.Buffers.Sessions()
		c.Streams += live
		c.Subscribers += live + f.Subscriptions.Load()
		c.Connections += f.Open.Load()
	}
	return c
}

// Append appends the counts as JSON members.
func (c Counts) Append(dst []byte) []byte {
	dst = append(dst, `"sessions":`...)
	dst = strconv.AppendInt(dst, int64(c.Sessions), 10)
	dst = append(dst, `,"subscribers":`...)
	dst = strconv.AppendInt(dst, c.Subscribers, 10)
	dst = append(dst, `,"connections":`...)
	dst = strconv.AppendInt(dst, c.Connections, 10)
	dst = append(dst, `,"uptime_s":`...)
	return strconv.AppendInt(dst, c.UptimeS, 10)
}
