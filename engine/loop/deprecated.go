package loop

// Ring is the former name of Loop.Wake.
//
// Deprecated: Use [Loop.Wake].
func (l *Loop) Ring() { l.Wake() }

// IsRung is the former name of Loop.TurnScheduled.
//
// Deprecated: Use [Loop.TurnScheduled].
func (l *Loop) IsRung() bool { return l.TurnScheduled() }
