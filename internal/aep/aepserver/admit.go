package aepserver

import (
	"fmt"
	"net/netip"
	"time"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/internal/auth"
	"github.com/sluice-relay/sluice/internal/lib/units"
)

// check is a step of admission.
type check uint8

// The checks, in their order.
const (
	checkRights check = iota + 1
	checkAddressRate
	checkGrantRate // or its fleet's
)

// denial is why events are not admitted. The zero value admits them.
type denial struct {
	failed     check
	reason     string        // for the client
	line       int           // index of the event that failed checkRights
	retryAfter time.Duration // after a check of a rate
}

// admit decides whether g may send valid events to f now, all or none (R643,
// R646, R649). It takes them from the allowance of the client's address and of
// the grant and its fleet. The caller counts and answers a denial. Any goroutine.
func (h *fleetHub) admit(g *auth.Grant, f *fleet, client netip.Addr, now time.Time, events ...*aep.Event) denial {
	for line, ev := range events {
		if reason := h.rightsRefusal(g, f, ev); reason != "" {
			return denial{failed: checkRights, reason: reason, line: line}
		}
	}
	if d := h.chargeAddress(client, len(events), now); d.failed != 0 {
		return d
	}
	if wait, ok := g.AllowEvents(len(events), now); !ok {
		return denial{failed: checkGrantRate, reason: g.RateReason(), retryAfter: wait}
	}
	return h.chargeFleet(f, events, now)
}

// chargeFleet takes the bytes that a history would store from the fleet's
// allowance (R856). Commands stay possible while a fleet floods.
func (h *fleetHub) chargeFleet(f *fleet, events []*aep.Event, now time.Time) denial {
	const burst = 2 * time.Second
	rate, bytes := h.Auth.FleetLimits(f.name).BytesPerSecond, 0
	if rate == 0 {
		return denial{}
	}
	for _, ev := range events {
		if ev.Class() == aep.ClassOrdinary {
			bytes += len(ev.Text())
		}
	}
	if bytes == 0 {
		return denial{}
	}
	cost := time.Duration(min(float64(bytes)/float64(rate)*float64(time.Second), 1<<60))
	if ok, wait := f.written.Allow(struct{}{}, cost, burst, now); !ok {
		reason := fmt.Sprintf("too many bytes for this fleet: the limit is %s per second (bytes_per_second)", units.FormatSize(rate))
		return denial{failed: checkGrantRate, reason: reason, retryAfter: wait}
	}
	return denial{}
}

// rightsRefusal returns why g may not send ev, or "".
func (h *fleetHub) rightsRefusal(g *auth.Grant, f *fleet, ev *aep.Event) string {
	switch {
	case ev.Class() != aep.ClassCommand:
		return f.publishRefusal(g, ev)
	case !h.Auth.Enabled():
		return "a relay without a token routes no commands"
	case !g.Can(auth.Control):
		return missingRight(auth.Control)
	case g.Filter != nil && !g.Filter.MatchType(ev):
		return "the command's type does not match the token's filter"
	}
	return ""
}

// chargeAddress takes n events from an address's allowance. The zero address has
// no limit.
func (h *fleetHub) chargeAddress(client netip.Addr, n int, now time.Time) denial {
	if ok, wait := h.Rate.Allow(client, n, now); !ok {
		return denial{failed: checkAddressRate, reason: h.Rate.Reason(), retryAfter: wait}
	}
	return denial{}
}

// countDenial counts a request or an event that is dropped.
func (h *fleetHub) countDenial(d denial) {
	if d.failed == checkRights {
		h.refused.Add(1)
	} else {
		h.overRate.Add(1)
	}
}
