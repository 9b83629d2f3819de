package aep

// Urgent reports whether the event never waits for a subscription's delay: a
// question, a command, its acknowledgement, or an event of severity error or above
// (R1021).
func (e *Event) Urgent() bool {
	switch e.Type() {
	case "attention.requested", "control.accepted", "control.rejected":
		return true
	}
	return e.class == ClassCommand || e.severity >= SeverityError
}
