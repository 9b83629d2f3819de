package fleetload

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"time"

	"github.com/sluice-relay/sluice/bench/load"
	"github.com/sluice-relay/sluice/bench/results"
	"github.com/sluice-relay/sluice/bench/runner"
	"github.com/sluice-relay/sluice/bench/server"
	relayclient "github.com/sluice-relay/sluice/internal/client"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

// coldReads is what was read during one operation on a cold file.
type coldReads struct {
	fileBytes int64
	inMemory  bool           // then the process has read only other files, such as its program
	ownBytes  int64          // by the measured process
	disk      load.DiskReads // by all processes
	diskErr   error          // why the disk has no counters
	took      time.Duration
}

// values returns the figures that can be trusted, and why any is missing (FLEETLOAD-5).
func (c coldReads) values() (values []results.Value, missing string) {
	values = []results.Value{historyFile.Of(float64(c.fileBytes))}
	if c.inMemory || c.ownBytes == 0 {
		return values, "the kernel counts no reads of the file, so it may not have been cold: TMPDIR must be on a disk"
	}
	values = append(values, coldTime.Time(c.took), diskRead.Of(float64(c.ownBytes)))
	switch {
	case c.diskErr != nil:
		return values, fmt.Sprint("requests are not counted, because the device of TMPDIR has no counters: ", c.diskErr)
	case c.disk.Bytes > c.ownBytes+c.ownBytes/100 || c.disk.Requests == 0:
		return values, fmt.Sprintf("requests are not counted, because the device read %d bytes and this process %d: the disk must be quiet", c.disk.Bytes, c.ownBytes)
	}
	requests := float64(c.disk.Requests)
	return append(values, diskRequests.Of(requests), requestsPerMB.Of(requests*1e6/float64(c.fileBytes))), ""
}

// recordCold drops the history from the page cache, and records an operation. That returns how many
// bytes its process has read from the disk.
func recordCold(t *runner.Trial, name string, operation func() (int64, error)) error {
	file := filepath.Join(t.Server.Dir, relayFolder, "history.db")
	info, err := os.Stat(file)
	evictErr := load.Evict(file)
	c := coldReads{inMemory: errors.Is(evictErr, load.ErrInMemory)}
	if err != nil || (evictErr != nil && !c.inMemory) {
		return errors.Join(err, evictErr)
	}
	c.fileBytes = info.Size()
	before, beforeErr := load.DiskReadsOf(file)
	began := time.Now()
	c.ownBytes, err = operation()
	if err != nil {
		return err
	}
	c.took = time.Since(began)
	c.disk, c.diskErr = load.DiskReadsOf(file)
	c.disk.Requests -= before.Requests
	c.disk.Bytes -= before.Bytes
	if beforeErr != nil {
		c.diskErr = beforeErr
	}
	values, missing := c.values()
	t.Record(name, values...)
	if missing != "" {
		t.Note(name, missing)
	}
	return nil
}

// stopWhenReady stops a relay that has just started.
func stopWhenReady(ctx context.Context, s *server.Server) error {
	err := awaitReady(ctx, s)
	return errors.Join(err, s.StopChecked())
}

func backUpCold(ctx context.Context, t *runner.Trial) error {
	s := t.Server
	if err := stopWhenReady(ctx, s); err != nil {
		return err
	}
	return recordCold(t, coldBackup, func() (int64, error) {
		cmd := exec.CommandContext(ctx, t.Options.Relay, "history", "backup", "--data", filepath.Join(s.Dir, relayFolder), filepath.Join(s.Dir, "backup.db"))
		cmd.Env = []string{"HOME=" + s.Dir}
		if output, err := cmd.CombinedOutput(); err != nil {
			return 0, fmt.Errorf("%w: %s", err, output)
		}
		return cmd.ProcessState.SysUsage().(*syscall.Rusage).Inblock * load.SectorBytes, nil
	})
}

func startCold(ctx context.Context, t *runner.Trial) error {
	s := t.Server
	if err := stopWhenReady(ctx, s); err != nil {
		return err
	}
	return recordCold(t, coldStart, func() (int64, error) {
		if err := s.StartAgain(ctx); err != nil {
			return 0, err
		}
		if err := awaitReady(ctx, s); err != nil {
			return 0, err
		}
		return load.ActivityOf(s.PID()).ReadBytes, nil
	})
}

func scanCold(ctx context.Context, t *runner.Trial) error {
	s := t.Server
	if err := awaitReady(ctx, s); err != nil {
		return err
	}
	if err := awaitCalm(ctx, s); err != nil {
		return err
	}
	target := "http://" + s.Addr + "/stream?since=6d&live=0&filter=" + url.QueryEscape(`{"type":"x.bench.absent"}`)
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, target, nil)
	if err != nil {
		return err
	}
	request.Header.Set("Authorization", "Bearer "+tokenOf(name('t', 0)))
	request.Close = true
	return recordCold(t, coldScan, func() (int64, error) {
		before := load.ActivityOf(s.PID())
		response, err := http.DefaultClient.Do(request)
		if err != nil {
			return 0, err
		}
		defer response.Body.Close()
		if response.StatusCode != http.StatusOK {
			return 0, fmt.Errorf("the scan got %s", response.Status)
		}
		_, err = io.Copy(io.Discard, response.Body)
		return load.ActivityOf(s.PID()).ReadBytes - before.ReadBytes, err
	})
}

// awaitReady waits until a relay has recovered its history.
func awaitReady(ctx context.Context, s *server.Server) error {
	for {
		res, err := relaytest.Get(s.Addr, "/readyz", time.Minute)
		if err == nil && res.Status == http.StatusOK {
			return nil
		}
		if err := errors.Join(err, s.CheckLog(), relayclient.Pause(ctx, 10*time.Millisecond)); err != nil {
			return err
		}
	}
}
