package aepserver

// These are for the tests in package aepserver_test.
const (
	AwaitedBytes       = awaitedBytes
	ReasonStalled      = reasonStalled
	FleetFilterRefusal = fleetFilterRefusal
	FromWarning        = fromWarning
	LeastLimitBytes    = leastLimitBytes
	MaxDeferredPongs   = maxDeferredPongs
	MaxUnstoredBytes   = maxUnstoredBytes
	ThrottleCheck      = throttleCheck
)

var ParseSince = parseSince

// AgeTimerCount returns how many connections of the first loop have a maximum age.
func (s *Surface) AgeTimerCount() int { return len(s.workers[0].ageTimers) }
