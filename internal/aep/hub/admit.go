package hub

import (
	"net/netip"
	"time"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/internal/auth"
)

// Check is a step of admission.
type Check uint8

// The checks, in their order.
const (
	CheckRights Check = iota + 1
	CheckAddressRate
	CheckGrantRate // also the fleet's rate, and the memory limit on its state
)

// Denial is why events are not admitted. The zero value admits them.
type Denial struct {
	Failed     Check
	Reason     string        // for the client
	Line       int           // index of the event that failed CheckRights
	RetryAfter time.Duration // after a check of a rate
}

// IsRate reports whether the events would be admitted after a wait.
func (d Denial) IsRate() bool { return d.Failed == CheckAddressRate || d.Failed == CheckGrantRate }

// Admit decides whether grant g may send these valid events to fleet f now. It admits all of
// them or none (R643, R646, R649). Admitted events count against the rate limits of the
// client's address, the grant and the fleet. After a denial, the caller counts it and answers
// the client. Any goroutine.
func (h *Hub) Admit(g *auth.Grant, f *Fleet, client netip.Addr, now time.Time, events ...*aep.Event) Denial {
	return h.admit(g, f, client, now, events, nil)
}

// AdmitOnSocket is Admit for an event from a WebSocket. If such an event has to wait, all
// later messages of the connection wait too. socket is a pointer that identifies the
// connection.
func (h *Hub) AdmitOnSocket(socket any, g *auth.Grant, f *Fleet, client netip.Addr, now time.Time, ev *aep.Event) Denial {
	return h.admit(g, f, client, now, []*aep.Event{ev}, socket)
}

func (h *Hub) admit(g *auth.Grant, f *Fleet, client netip.Addr, now time.Time, events []*aep.Event, socket any) Denial {
	for line, ev := range events {
		if reason := h.RightsRefusal(g, f, ev); reason != "" {
			return Denial{Failed: CheckRights, Reason: reason, Line: line}
		}
	}
	if d := f.checkState(events, socket != nil); d.Failed != 0 {
		return d
	}
	if len(events) == 0 || (h.Rate == nil && !h.Auth.HasRate(g)) {
		return Denial{}
	}
	return h.chargeRates(g, client, now, events, socket)
}

// chargeRates counts the events against every rate limit that applies to them. If any limit
// refuses them, it counts them against none.
func (h *Hub) chargeRates(g *auth.Grant, client netip.Addr, now time.Time, events []*aep.Event, socket any) Denial {
	p := auth.Publication{Address: h.Rate.Charge(client, len(events), now), Events: len(events)}
	p.Socket = socket
	// The first event identifies the request when it is retried, even if the client halves its
	// batch (R2423).
	p.Source, p.ID = events[0].Session(), events[0].ID()
	p.Urgent = true
	for _, ev := range events {
		ordinary := ev.Class() == aep.ClassOrdinary
		if ordinary { // what a history would store (R856)
			p.Ordinary++
			p.Bytes += len(ev.Text())
		}
		p.Urgent = p.Urgent && ordinary && ev.Awaited() // a question or an acknowledgement (R3955)
	}
	switch over := h.Auth.Admit(g, &p, now); {
	case over.ByAddress:
		return Denial{Failed: CheckAddressRate, Reason: h.Rate.Reason(), RetryAfter: over.RetryAfter}
	case over.RetryAfter > 0:
		return Denial{Failed: CheckGrantRate, Reason: over.Reason, RetryAfter: over.RetryAfter}
	}
	return Denial{}
}

// CountPublished counts admitted events for g and its fleet.
func CountPublished(g *auth.Grant, events ...*aep.Event) {
	bytes := 0
	for _, ev := range events {
		bytes += len(ev.Text())
	}
	g.CountPublished(len(events), bytes)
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

// UnlimitedFleets returns how many fleets (tenants) have no bytes_per_second limit. It
// considers the fleets that have buffered sessions, and those besides the default fleet that
// the access file names. If there are fewer than two of these, it returns 0.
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
