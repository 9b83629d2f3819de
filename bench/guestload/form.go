package guestload

import (
	"fmt"
	"time"

	"github.com/sluice-relay/sluice/bench/results"
	"github.com/sluice-relay/sluice/bench/runner"
)

const (
	fleets         = 20
	agentsPerFleet = 50
	agents         = fleets * agentsPerFleet
	loops          = 4
	delay          = 250 * time.Millisecond

	// sizeStep gives each fleet whole hundreds of consumers; see cast.consumer.
	sizeStep = fleets * 100

	// maxDescriptors is the unit's LimitNOFILE, and the kernel's default fs.nr_open.
	maxDescriptors = 1 << 20
	maxSize        = 1_040_000

	// instructionsPerNanosecond is the speed of the guest's clock.
	instructionsPerNanosecond = 8
)

// Quick are the sizes of a smoke test.
var Quick = []int{sizeStep}

// Form is one relay, whose consumers grow through rising sizes.
type Form struct {
	TLS   bool
	Sizes []int
}

// Check returns an error unless the sizes can be measured.
func (f Form) Check() error {
	previous := 0
	for _, size := range f.Sizes {
		if size <= previous || size%sizeStep != 0 || size > maxSize {
			return fmt.Errorf("%w: sizes must be rising multiples of %d, at most %d, not %d", runner.ErrOptions, sizeStep, maxSize, size)
		}
		previous = size
	}
	return nil
}

func (f Form) largest() int { return f.Sizes[len(f.Sizes)-1] }

func (f Form) name() string {
	if f.TLS {
		return "with TLS"
	}
	return "without TLS"
}

// load names one size in the results.
func (f Form) load(size int) string { return fmt.Sprint(size, " ", f.name()) }

// memoryMiB is what the guest needs for both ends of every connection.
func (f Form) memoryMiB() int {
	eachKiB := 17
	if f.TLS {
		eachKiB = 100
	}
	return 1024 + f.largest()*eachKiB/1024
}

// drain is SLUICE_DRAIN. The loops and the clients share one CPU, on which a
// connection takes up to 25 us to close.
func (f Form) drain() time.Duration { return time.Duration(f.largest()) * 25 * time.Microsecond }

// step is what the guest reports of one size. The shutdown is a second step of the largest.
type step struct {
	Consumers int
	Values    []results.Value
}
