package aepserver

import (
	"errors"
	"time"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/engine/fanout"
	"github.com/sluice-relay/sluice/engine/serve"
	"github.com/sluice-relay/sluice/internal/auth"
)

// delay is a subscription's delay.
type delay struct {
	aep.Delay
	// adaptive says that it is SLUICE_DELAY, which nobody has asked for and no minimum backs. A
	// quiet relay does without it (R1027).
	adaptive bool
}

// delayOf returns how long the relay may delay a subscription's non-urgent events in order to
// batch them (R1022). Urgent events are never delayed; [aep.Event.Urgent] says which those are,
// and what else they skip. asked is the value that the subscriber gave, or "". An invalid value
// gets a warning and is never refused, because AEP lets clients send members and parameters
// that the relay does not know (R1024).
func (s *Surface) delayOf(g *auth.Grant, asked string) delay {
	d := aep.Delay{InForce: s.cfg.Delay}
	chosen := g.HasDelay
	if chosen {
		d.InForce = g.Delay
	}
	if asked != "" {
		switch own, err := aep.ParseDelay(asked); {
		case err == nil:
			d.InForce = own
			chosen = true
		case errors.Is(err, aep.ErrDelayTooLong):
			d.InForce, d.Warning = own, "delay is shortened: "+err.Error()
			chosen = true
		default:
			d.Warning = "delay is ignored: " + err.Error()
		}
	}
	least := max(g.MinDelay, s.cfg.MinDelay)
	d.InForce = max(d.InForce, least).Truncate(time.Millisecond)
	return delay{Delay: d, adaptive: d.InForce > 0 && !chosen && least == 0}
}

// applyTo gives a subscription the delay, and returns it.
func (d delay) applyTo(sub *fanout.Sub) *fanout.Sub {
	sub.DelayMillis = uint16(d.InForce / time.Millisecond) // aep.MaxDelay fits
	sub.AdaptiveDelay = d.adaptive
	return sub
}

// logDelayWarning also tells the operator, since few clients show a warning.
func (s *Surface) logDelayWarning(p *serve.Peer, g *auth.Grant, d aep.Delay) {
	if d.Warning == "" {
		return
	}
	if skipped, ok := s.lines.Allow(p.Now()); ok {
		s.cfg.Log.Warn("a subscriber asked for an invalid delay", "reason", d.Warning, "grant", g.Name,
			"client", p.ClientAddr().String(), "lines_left_out", skipped)
	}
}

// appendDelay appends the comments that tell a stream about its delay (R1023).
func (st *eventStream) appendDelay(dst []byte, d aep.Delay) []byte {
	if d.InForce > 0 {
		dst = append(dst, st.comment("delay "+d.InForce.String())...)
	}
	if d.Warning != "" {
		dst = append(dst, st.comment("warning "+d.Warning)...)
	}
	return dst
}
