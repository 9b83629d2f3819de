package harness

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/sluice-relay/sluice/bench/load"
	"github.com/sluice-relay/sluice/internal/client"
	"github.com/sluice-relay/sluice/internal/testrig/process"
)

// metricTimeout allows for 10,000 connections to open on a busy machine.
const metricTimeout = 90 * time.Second

// Launcher starts a relay process with settings given as NAME=value.
type Launcher func(env ...string) (*process.Relay, error)

// Command returns the Launcher that runs path with args. The overrides take
// precedence over a suite's own settings.
func Command(path string, args []string, overrides ...string) Launcher {
	return func(env ...string) (*process.Relay, error) {
		return process.StartRelay(process.RelayCommand(path, args, append(env, overrides...)...))
	}
}

// Relay is a relay process with a temporary data directory.
type Relay struct {
	*process.Relay
	dir string
}

// Start starts a relay on a new data directory. The caller must close it.
func (l Launcher) Start(env ...string) (*Relay, error) {
	dir, err := os.MkdirTemp("", "sluicebench")
	if err != nil {
		return nil, err
	}
	p, err := l(append([]string{"SLUICE_DATA=" + dir}, env...)...)
	if err != nil {
		return nil, errors.Join(err, os.RemoveAll(dir))
	}
	return &Relay{p, dir}, nil
}

// Close shuts the relay down and removes its data.
func (r *Relay) Close() error { return errors.Join(r.Stop(), os.RemoveAll(r.dir)) }

// CloseChecked is like Close, but also fails if the relay logged an error.
func (r *Relay) CloseChecked() error {
	err := r.Close()
	if lines := r.Problems(); len(lines) > 0 {
		err = errors.Join(err, fmt.Errorf("the relay logs: %s", lines[0]))
	}
	return err
}

// AwaitMetric polls until a metric has the wanted value.
func (r *Relay) AwaitMetric(ctx context.Context, name string, want float64) (err error) {
	var got float64
	for end := time.Now().Add(metricTimeout); time.Now().Before(end); {
		if got, err = r.Metric(name); err != nil || got == want {
			return err
		}
		// Each scrape allocates in the relay, whose memory is being measured.
		if err := client.Pause(ctx, 50*time.Millisecond); err != nil {
			return err
		}
	}
	return fmt.Errorf("%s is %v, not %v", name, got, want)
}

// CPUDuring returns the CPU time that a process uses while f runs.
func CPUDuring(pid int, f func() error) (time.Duration, error) {
	before, err := load.CPUTime(pid)
	if err != nil {
		return 0, err
	}
	if err := f(); err != nil {
		return 0, err
	}
	after, err := load.CPUTime(pid)
	return after - before, err
}
