package process

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"syscall"
	"time"
)

const (
	// patience only runs out when something is wrong. To allow for busy machines,
	// it far exceeds a normal start and the relay's own 10 s shutdown limit.
	patience = 60 * time.Second

	// maxUnreadLines is how many lines of standard output wait for ReadLine.
	maxUnreadLines = 64
)

// ErrExit means that a process did not shut down cleanly.
var ErrExit = errors.New("process: did not exit with 0")

// Process is a child process.
type Process struct {
	cmd    *exec.Cmd
	log    log
	unread chan string   // lines of standard output; closed at its end
	exited chan struct{} // closed once the process was waited for
	exit   error         // of Wait; valid once exited is closed
}

// Start starts cmd and returns at once. It takes over the standard output, and
// also copies the standard error to cmd.Stderr if that is set. The caller must
// stop or kill the process, and must not call cmd.Wait.
func Start(cmd *exec.Cmd) (*Process, error) {
	p := &Process{cmd: cmd, unread: make(chan string, maxUnreadLines), exited: make(chan struct{})}
	stdout, stderr := &lineWriter{take: p.takeOutput}, &lineWriter{take: p.log.add}
	cmd.Stdout = stdout
	if cmd.Stderr == nil {
		cmd.Stderr = stderr
	} else {
		cmd.Stderr = io.MultiWriter(stderr, cmd.Stderr)
	}
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	go func() {
		p.exit = cmd.Wait() // also waits for the end of both streams (PROCESS-3)
		stdout.flush()
		stderr.flush()
		close(p.unread)
		close(p.exited)
	}()
	return p, nil
}

func (p *Process) takeOutput(line string) {
	p.log.add(line)
	select {
	case p.unread <- line:
	default: // a test that does not read must not block the child (PROCESS-2)
	}
}

// ReadLine waits for the next line of standard output, and returns it without
// its newline. The error is io.EOF once the process has ended.
func (p *Process) ReadLine() (string, error) {
	select {
	case line, open := <-p.unread:
		if !open {
			return "", io.EOF
		}
		return line, nil
	case <-time.After(patience):
		return "", fmt.Errorf("process: %s prints no line within %v", p.cmd.Path, patience)
	}
}

// AwaitListener waits until addr accepts a connection. Use it for a server that
// is told its address. It fails early if the process ends.
func (p *Process) AwaitListener(ctx context.Context, network, addr string) error {
	for end := time.Now().Add(patience); ; {
		c, err := net.DialTimeout(network, addr, time.Second)
		if err == nil {
			return c.Close()
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-p.exited:
			return fmt.Errorf("process: %s ended: %s", p.cmd.Path, p.Tail())
		case <-time.After(10 * time.Millisecond):
		}
		if time.Now().After(end) {
			return fmt.Errorf("process: %s does not listen: %w: %s", p.cmd.Path, err, p.Tail())
		}
	}
}

// PID returns the process ID.
func (p *Process) PID() int { return p.cmd.Process.Pid }

// Alive reports whether the process still runs.
func (p *Process) Alive() bool {
	select {
	case <-p.exited:
		return false
	default:
		return true
	}
}

// ExitCode returns the exit code, or -1 if the process still runs or was ended
// by a signal.
func (p *Process) ExitCode() int {
	if p.Alive() {
		return -1
	}
	return p.cmd.ProcessState.ExitCode()
}

// Signal sends a signal and returns at once.
func (p *Process) Signal(sig os.Signal) error { return p.cmd.Process.Signal(sig) }

// Terminate sends SIGTERM and returns at once.
func (p *Process) Terminate() error { return p.Signal(syscall.SIGTERM) }

// Kill sends SIGKILL and waits for the end. It does nothing after the end.
func (p *Process) Kill() {
	_ = p.cmd.Process.Kill()
	<-p.exited
}

// Wait waits for the end, whatever the exit code. If the process does not end,
// Wait kills it and returns ErrExit.
func (p *Process) Wait() error { return p.waitWithin(patience) }

func (p *Process) waitWithin(limit time.Duration) error {
	select {
	case <-p.exited:
		return nil
	case <-time.After(limit):
		p.Kill()
		return fmt.Errorf("%w: %s was killed after %v\n%s", ErrExit, p.cmd.Path, limit, p.Tail())
	}
}

// AwaitExit is like Wait, but also wants exit code 0 (R464).
func (p *Process) AwaitExit() error { return p.awaitExitWithin(patience) }

func (p *Process) awaitExitWithin(limit time.Duration) error {
	if err := p.waitWithin(limit); err != nil {
		return err
	}
	if p.exit != nil {
		return fmt.Errorf("%w: %s: %w\n%s", ErrExit, p.cmd.Path, p.exit, p.Tail())
	}
	return nil
}

// Stop shuts the process down gracefully: Terminate, then AwaitExit.
func (p *Process) Stop() error { return p.StopWithin(patience) }

// StopWithin is like Stop, but kills the process after limit.
func (p *Process) StopWithin(limit time.Duration) error {
	if err := p.Terminate(); err != nil && !errors.Is(err, os.ErrProcessDone) {
		p.Kill()
		return err
	}
	return p.awaitExitWithin(limit)
}
