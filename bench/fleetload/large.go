package fleetload

const (
	// largeLabel is the part that measures Large.
	largeLabel = "large"
	largeTitle = "Teams, large"

	// Its size is a multiple of largeStride, and at most maxLarge.
	largeStride, maxLarge = 50, 50_000

	// The relay keeps the last sixteenth of its connections, up to maxReserve, for the fleets
	// that hold fewest (R3502). The teams are equal, so they cannot use those.
	maxReserve = 1024
)

// largeServers leaves out NATS and Centrifugo, whose limit is below the step's rate.
var largeServers = []string{sluiceDelay, bunDelay}

// Large is one step of the form Deployed, with as many consumers as the machine allows.
type Large struct {
	Shape  Shape    `json:"fleet"`
	Curves []*Curve `json:"curves"` // one for each server, with at most one step
}

// mostConsumers returns the size of the largest fleet that fits, up to a bound. If
// none does, it returns the smallest, whose step then names the limit.
func (l limits) mostConsumers(bound, clients int) int {
	for consumers := bound; consumers > MinConsumers; consumers -= largeStride {
		connections := shapeOf(consumers).connections()
		reserve := min(connections/15, maxReserve)
		if _, err := l.fit(connections+reserve, clients); err == nil {
			return consumers
		}
	}
	return MinConsumers
}
