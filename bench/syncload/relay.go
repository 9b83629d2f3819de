package syncload

import (
	"context"
	"errors"
	"time"

	"github.com/sluice-relay/sluice/bench/harness"
	"github.com/sluice-relay/sluice/bench/load"
	"github.com/sluice-relay/sluice/internal/client"
)

// Program says how to start the child processes, which all run Path.
type Program struct {
	Path string
	// Relay returns the arguments of a relay that commits at most group requests
	// per transaction; 0 is the default.
	Relay func(group int) []string
	// Probe returns the arguments of a process that calls Probe.
	Probe func(addr string, d time.Duration) []string
}

// with runs f on a fresh relay. For group, see Program.Relay.
func (s *suite) with(group int, f func(*harness.Relay) error) error {
	r, err := harness.Command(s.p.Path, s.p.Relay(group)).Start(
		"SLUICE_LOG_LEVEL=warn", "MAX_TOTAL_BYTES=0", "MAX_OWNER_BYTES=1099511627776")
	if err != nil {
		return err
	}
	return errors.Join(f(r), r.Close())
}

// settledBytes returns the relay's resident memory once it is stable.
func settledBytes(ctx context.Context, r *harness.Relay) (int64, error) {
	var last int64
	for range 20 {
		if err := client.Pause(ctx, 500*time.Millisecond); err != nil {
			return 0, err
		}
		now, err := load.RSSBytes(r.PID())
		if err != nil {
			return 0, err
		}
		if now-last < 64<<10 && last-now < 64<<10 {
			return now, nil
		}
		last = now
	}
	return last, nil
}
