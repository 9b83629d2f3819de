package simloop

// Rung is the former name of Loop.Woken.
//
// Deprecated: Use [Loop.Woken].
func (l *Loop) Rung() bool { return l.Woken() }
