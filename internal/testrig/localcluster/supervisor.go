package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"time"

	"github.com/sluice-relay/sluice/internal/client"

	"github.com/sluice-relay/sluice/internal/lib/platform"
)

const (
	// restartDelay is long enough to see the others manage without the process.
	restartDelay = 15 * time.Second
	startTimeout = time.Minute
)

type process struct {
	name      string
	address   string // where it listens, "" for nowhere
	args, env []string
}

// supervisor keeps processes running in a directory, which also has their logs.
type supervisor struct {
	dir     string
	running sync.WaitGroup
}

// start runs p until ctx ends. It returns when p listens.
func (s *supervisor) start(ctx context.Context, p process) error {
	starting, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	cmd, err := s.spawn(ctx, p)
	if err != nil {
		return err
	}
	s.running.Go(func() { s.supervise(ctx, p, cmd, fail) })
	if err := awaitListener(starting, p.address); err != nil && ctx.Err() == nil {
		log, readErr := os.ReadFile(s.logPath(p))
		return errors.Join(fmt.Errorf("%s did not start: %w\n%s", p.name, err, log), readErr)
	}
	return ctx.Err()
}

func (s *supervisor) supervise(ctx context.Context, p process, cmd *exec.Cmd, ended func(error)) {
	for {
		_ = cmd.Wait() // ProcessState has the reason
		if ctx.Err() != nil {
			return
		}
		fmt.Printf("%-7s ended (%v)\n", p.name, cmd.ProcessState)
		ended(errors.New(cmd.ProcessState.String()))
		if client.Pause(ctx, restartDelay) != nil {
			return
		}
		var err error
		if cmd, err = s.spawn(ctx, p); err != nil {
			fmt.Printf("%-7s cannot restart: %v\n", p.name, err)
			return
		}
	}
}

func (s *supervisor) logPath(p process) string { return filepath.Join(s.dir, p.name+".log") }

func (s *supervisor) spawn(ctx context.Context, p process) (*exec.Cmd, error) {
	log, err := os.OpenFile(s.logPath(p), os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	if err != nil {
		return nil, err
	}
	defer log.Close()
	cmd := exec.CommandContext(ctx, p.args[0], p.args[1:]...)
	cmd.Dir, cmd.Stdout, cmd.Stderr = s.dir, log, log
	cmd.Env = append([]string{"HOME=" + s.dir, token}, p.env...) // none of the user's settings
	// Ctrl-C reaches only the supervisor, and no process outlives it.
	cmd.SysProcAttr = platform.Attached()
	cmd.SysProcAttr.Setpgid = true
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	fmt.Printf("%-7s pid %-8d %s\n", p.name, cmd.Process.Pid, p.address)
	return cmd, nil
}

func awaitListener(ctx context.Context, address string) error {
	if address == "" {
		return nil
	}
	ctx, cancel := context.WithTimeoutCause(ctx, startTimeout, fmt.Errorf("not listening after %v (fixed limit)", startTimeout))
	defer cancel()
	for client.Pause(ctx, 50*time.Millisecond) == nil {
		if conn, err := new(net.Dialer).DialContext(ctx, "tcp", address); err == nil {
			return conn.Close()
		}
	}
	return context.Cause(ctx)
}
