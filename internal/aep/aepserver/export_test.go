package aepserver

// These are for the tests in package aepserver_test.
const (
	AwaitedBytes       = awaitedBytes
	CutStalled         = cutStalled
	FleetFilterRefusal = fleetFilterRefusal
	FromWarning        = fromWarning
	LeastLimitBytes    = leastLimitBytes
	MaxOwedPongs       = maxOwedPongs
	MaxUnstoredBytes   = maxUnstoredBytes
	ThrottleCheck      = throttleCheck
)

var ParseSince = parseSince
