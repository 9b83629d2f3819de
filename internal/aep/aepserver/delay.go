package aepserver

import (
	"errors"
	"time"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/engine/serve"
	"github.com/sluice-relay/sluice/internal/auth"
)

// delayOf returns how long the relay may delay a subscription's non-urgent events in order to
// batch them (R1022). Urgent events are never delayed; [aep.Event.Urgent] says which those are,
// and what else they skip. asked is the value that the subscriber gave, or "". An invalid value
// gets a warning and is never refused, because AEP lets clients send members and parameters
// that the relay does not know (R1024).
func (s *Surface) delayOf(g *auth.Grant, asked string) aep.Delay {
	d := aep.Delay{InForce: s.cfg.Delay}
	if g.HasDelay {
		d.InForce = g.Delay
	}
	if asked != "" {
		switch own, err := aep.ParseDelay(asked); {
		case err == nil:
			d.InForce = own
		case errors.Is(err, aep.ErrDelayTooLong):
			d.InForce, d.Warning = own, "delay is shortened: "+err.Error()
		default:
			d.Warning = "delay is ignored: " + err.Error()
		}
	}
	d.InForce = max(d.InForce, g.MinDelay, s.cfg.MinDelay).Truncate(time.Millisecond)
	return d
}

// delayMillis returns d for a fanout.Sub. aep.MaxDelay fits.
func delayMillis(d aep.Delay) uint16 { return uint16(d.InForce / time.Millisecond) }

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
