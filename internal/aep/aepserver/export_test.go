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
