package hub

import (
	"fmt"
	"net/netip"
	"time"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/internal/auth"
	"github.com/sluice-relay/sluice/internal/lib/units"
)

// Check is a step of admission.
type Check uint8

// The checks, in their order.
const (
	CheckRights Check = iota + 1
	CheckAddressRate
	CheckGrantRate // or its fleet's, or the fleet is held back
)

// Denial is why events are not admitted. The zero value admits them.
type Denial struct {
	Failed     Check
	Reason     string        // for the client
	Line       int           // index of the event that failed checkRights
	RetryAfter time.Duration // after a check of a rate
}

// IsRate reports whether the events would be admitted after a wait.
func (d Denial) IsRate() bool { return d.Failed == CheckAddressRate || d.Failed == CheckGrantRate }

// Admit decides whether g may send valid events to f now, all or none (R643,
// R646, R649). It takes them from the allowance of the client's address and of
// the grant and its fleet. The caller counts and answers a denial. Any goroutine.
func (h *Hub) Admit(g *auth.Grant, f *Fleet, client netip.Addr, now time.Time, events ...*aep.Event) Denial {
	return h.admit(g, f, client, now, events, false)
}

// AdmitOnSocket is Admit for an event whose wait would also hold up all later messages.
func (h *Hub) AdmitOnSocket(g *auth.Grant, f *Fleet, client netip.Addr, now time.Time, ev *aep.Event) Denial {
	return h.admit(g, f, client, now, []*aep.Event{ev}, true)
}

func (h *Hub) admit(g *auth.Grant, f *Fleet, client netip.Addr, now time.Time, events []*aep.Event, onSocket bool) Denial {
	for line, ev := range events {
		if reason := h.RightsRefusal(g, f, ev); reason != "" {
			return Denial{Failed: CheckRights, Reason: reason, Line: line}
		}
	}
	if d := h.ChargeAddress(client, len(events), now); d.Failed != 0 {
		return d
	}
	if d := f.checkState(events, onSocket); d.Failed != 0 {
		return d
	}
	var ordinary, bytes int
	for _, ev := range events {
		if ev.Class() == aep.ClassOrdinary {
			ordinary++
			bytes += len(ev.Text())
		}
	}
	if wait, err := g.AllowEvents(len(events), ordinary, now); err != nil {
		return Denial{Failed: CheckGrantRate, Reason: err.Error(), RetryAfter: wait}
	}
	d := h.chargeFleet(f, bytes, now)
	if d.Failed != 0 {
		g.RefundEvents(len(events), ordinary)
	}
	return d
}

// CountPublished counts admitted events for g and its fleet.
func CountPublished(g *auth.Grant, events ...*aep.Event) {
	bytes := 0
	for _, ev := range events {
		bytes += len(ev.Text())
	}
	g.CountPublished(len(events), bytes)
}

// chargeFleet takes the bytes that a history would store from the fleet's
// allowance (R856). Commands stay possible while a fleet floods.
func (h *Hub) chargeFleet(f *Fleet, bytes int, now time.Time) Denial {
	const burst = 2 * time.Second
	rate := h.Auth.FleetLimits(f.Name).BytesPerSecond
	if rate == 0 || bytes == 0 {
		return Denial{}
	}
	cost := time.Duration(min(float64(bytes)/float64(rate)*float64(time.Second), 1<<60))
	if ok, wait := f.written.Allow(struct{}{}, cost, burst, now); !ok {
		reason := fmt.Sprintf("too many bytes for this fleet: the limit is %s per second (bytes_per_second)", units.FormatSize(rate))
		return Denial{Failed: CheckGrantRate, Reason: reason, RetryAfter: wait}
	}
	return Denial{}
}

// RightsRefusal returns why g may not send ev, or "".
func (h *Hub) RightsRefusal(g *auth.Grant, f *Fleet, ev *aep.Event) string {
	switch {
	case ev.Class() != aep.ClassCommand:
		return f.publishRefusal(g, ev)
	case !h.Auth.Enabled():
		return "a relay without a token routes no commands"
	case !g.Can(auth.Control):
		return MissingRight(auth.Control)
	case g.Filter != nil && !g.Filter.MatchType(ev):
		return "the command's type does not match the token's filter"
	}
	return ""
}

// ChargeAddress takes n events from an address's allowance. The zero address has
// no limit.
func (h *Hub) ChargeAddress(client netip.Addr, n int, now time.Time) Denial {
	if ok, wait := h.Rate.Allow(client, n, now); !ok {
		return Denial{Failed: CheckAddressRate, Reason: h.Rate.Reason(), RetryAfter: wait}
	}
	return Denial{}
}

// CountDenial counts a request or an event that is dropped.
func (h *Hub) CountDenial(d Denial) {
	if d.Failed == CheckRights {
		h.refused.Add(1)
	} else {
		h.overRate.Add(1)
	}
}

// UnlimitedFleets returns how many fleets have no bytes_per_second, or 0 if the relay has
// only one fleet. It counts those that the access file names, and those with events.
func (h *Hub) UnlimitedFleets() (unlimited int) {
	names := h.Auth.NamedFleets()
	delete(names, auth.DefaultFleet) // which is always named
	for _, f := range h.All() {
		if f.Buffers.Sessions() > 0 {
			names[f.Name] = true
		}
	}
	if len(names) < 2 {
		return 0
	}
	for name := range names {
		if h.Auth.FleetLimits(name).BytesPerSecond == 0 {
			unlimited++
		}
	}
	return unlimited
}
