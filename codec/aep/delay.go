package aep

import (
	"errors"
	"strings"
	"time"
)

// MaxDelay is the longest that a routine event waits (R1020).
const MaxDelay = 10 * time.Second

// Errors of ParseDelay.
var (
	ErrDelay        = errors.New("not a duration with a unit, such as 250ms")
	ErrDelayTooLong = errors.New("more than 10s (fixed limit)")
)

// Urgent reports whether the event is a question, a command or its acknowledgement (see
// Awaited), or has severity error or above (R1021). The relay never holds an urgent event back
// for a subscription's delivery delay. An urgent event also skips the wait for other events to
// share its commit to the history (see internal/aep/store/shared.go).
func (e *Event) Urgent() bool { return e.severity >= SeverityError || e.Awaited() }

// Awaited reports whether the event is a question, a command or its acknowledgement.
func (e *Event) Awaited() bool {
	switch e.Type() {
	case "attention.requested", "control.accepted", "control.rejected":
		return true
	}
	return e.class == ClassCommand
}

// ParseDelay reads a duration with a unit, or 0, and rounds it down to milliseconds
// (R1020). With ErrDelayTooLong it returns MaxDelay.
func ParseDelay(text string) (time.Duration, error) {
	d, err := time.ParseDuration(text)
	switch {
	case err != nil || strings.ContainsAny(text, "+-"):
		return 0, ErrDelay
	case d > MaxDelay:
		return MaxDelay, ErrDelayTooLong
	}
	return d.Truncate(time.Millisecond), nil
}

// Delay is what a subscriber is told about its delay (R1023).
type Delay struct {
	InForce time.Duration
	Warning string // why the value asked for was not used; "" if it was
}

// AppendTo adds the members that are not zero to the JSON object at the end of dst.
func (d Delay) AppendTo(dst []byte) []byte {
	dst = dst[:len(dst)-1]
	if d.InForce > 0 {
		dst = appendStringMember(dst, "delay", d.InForce.String())
	}
	if d.Warning != "" {
		dst = appendStringMember(dst, "warning", d.Warning)
	}
	return append(dst, '}')
}
