package server

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/sluice-relay/sluice/bench/load"
	"github.com/sluice-relay/sluice/internal/client"
)

// metricTimeout allows for 10,000 connections to open on a busy machine.
const metricTimeout = 90 * time.Second

// CPUTime returns the user and system time of the server, and of those that count as its own.
func (s *Server) CPUTime() (time.Duration, error) { return sum(s, load.CPUTime) }

// RSSBytes is like CPUTime for the resident memory.
func (s *Server) RSSBytes() (int64, error) { return sum(s, load.RSSBytes) }

func sum[T ~int64](s *Server, gauge func(pid int) (T, error)) (T, error) {
	total, err := gauge(s.PID())
	for _, other := range s.counted {
		part, failed := sum(other, gauge)
		total += part
		err = errors.Join(err, failed)
	}
	return total, err
}

// CPUDuring returns the CPU time that the server uses while f runs.
func (s *Server) CPUDuring(f func() error) (time.Duration, error) {
	before, err := s.CPUTime()
	if err != nil {
		return 0, err
	}
	if err := f(); err != nil {
		return 0, err
	}
	after, err := s.CPUTime()
	return after - before, err
}

// LiveHeap returns the bytes that a relay has in use.
func (s *Server) LiveHeap() (float64, error) {
	for range 2 { // the second collection empties the pools
		if err := s.Collect(); err != nil {
			return 0, err
		}
	}
	return s.Metric("go_memstats_heap_alloc_bytes")
}

// AwaitMetric polls until a relay's metric has the wanted value.
func (s *Server) AwaitMetric(ctx context.Context, name string, want float64) (err error) {
	var got float64
	for end := time.Now().Add(metricTimeout); time.Now().Before(end); {
		got, err = s.Metric(name)
		if err != nil || got == want {
			return err
		}
		// Each scrape allocates in the relay, whose memory may be measured.
		if err := client.Pause(ctx, 50*time.Millisecond); err != nil {
			return err
		}
	}
	return fmt.Errorf("%s is %v, not %v", name, got, want)
}

// StopChecked shuts a relay down, and fails unless it exits cleanly and has logged no error.
func (s *Server) StopChecked() error { return errors.Join(s.Stop(), s.CheckLog()) }

// CheckLog returns the first error that a relay has logged.
func (s *Server) CheckLog() error {
	if lines := s.Problems(); len(lines) > 0 {
		return fmt.Errorf("the relay logs: %s", lines[0])
	}
	return nil
}
