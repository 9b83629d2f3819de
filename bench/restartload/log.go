package restartload

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"time"

	"github.com/sluice-relay/sluice/bench/harness"
	"github.com/sluice-relay/sluice/bench/load"
	"github.com/sluice-relay/sluice/internal/client"
	"github.com/sluice-relay/sluice/internal/lib/units"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

const (
	requestTimeout = time.Minute
	// maxTailBytes is what a relay stores between its start and a kill.
	maxTailBytes = 32 << 20
)

// storedLog is a data directory, and the relay that runs on it.
type storedLog struct {
	launch harness.Launcher
	dir    string
	bytes  int64 // SLUICE_HISTORY

	relay    *harness.Relay // nil unless it runs
	started  time.Time
	readyCPU time.Duration
}

// start runs the relay and waits until it is ready.
func (l *storedLog) start(ctx context.Context) (err error) {
	l.started = time.Now()
	l.relay, err = l.launch.Start("SLUICE_DATA="+l.dir, "SLUICE_HISTORY="+units.FormatSize(l.bytes), "SLUICE_HISTORY_SYNC=off")
	for err == nil {
		res, failure := relaytest.Get(l.relay.Addr, "/readyz", requestTimeout)
		if failure == nil && res.Status == http.StatusOK {
			l.readyCPU, err = load.CPUTime(l.relay.PID())
			break
		}
		err = errors.Join(failure, l.problem(), client.Pause(ctx, 10*time.Millisecond))
	}
	return err
}

func (l *storedLog) problem() error {
	if lines := l.relay.Problems(); len(lines) > 0 {
		return fmt.Errorf("the relay logs: %s", lines[0])
	}
	return nil
}

// stop shuts the relay down, if it runs.
func (l *storedLog) stop() error {
	relay := l.relay
	l.relay = nil
	if relay == nil {
		return nil
	}
	return relay.CloseChecked()
}

func (l *storedLog) tailBytes() int64 { return min(l.bytes/16, maxTailBytes) }

// kill kills the running relay at the end of a burst of new events.
func (l *storedLog) kill(ctx context.Context, tailBytes int64) error {
	tail, err := newSource(uint64(time.Now().UnixNano()), 0)
	if err != nil {
		return err
	}
	if err := tail.feed(ctx, tailBytes, l.relay); err != nil {
		return err
	}
	l.relay.Kill()
	err = l.problem()
	_ = l.relay.Close() // reports the kill
	l.relay = nil
	return err
}

// diskBytes returns the size of the files in the data directory.
func (l *storedLog) diskBytes() (total int64, _ error) {
	entries, err := os.ReadDir(l.dir)
	if err != nil {
		return 0, err
	}
	for _, entry := range entries {
		info, err := entry.Info()
		if err != nil {
			return 0, err
		}
		total += info.Size()
	}
	return total, nil
}
