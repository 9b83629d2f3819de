package firehoseload

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/sluice-relay/sluice/bench/harness"
)

// Program says how to start the child processes.
type Program struct {
	Relay harness.Launcher
	// Floor and Source return commands that call the functions of the same name
	// with their standard streams.
	Floor  func(threads int) *exec.Cmd
	Source func(count int) *exec.Cmd
}

// start starts a relay. No load reaches its limits unless env lowers them.
func (p Program) start(env ...string) (*harness.Relay, error) {
	return p.Relay.Start(append([]string{
		"FIREHOSE_PUBLISH_TOKEN=" + token, "FIREHOSE_MAX_CONSUMERS=15000",
		fmt.Sprint("FIREHOSE_SEQ_FLOOR=", int64(firstSeq)),
		// Consumers expect no pings, and stalled ones must stay connected.
		"FIREHOSE_PING_MS=3600000", "FIREHOSE_WRITE_TIMEOUT_MS=3600000",
	}, env...)...)
}

// child is a floor or source process.
type child struct {
	cmd   *exec.Cmd
	addr  string
	lines *bufio.Reader
	in    io.WriteCloser
}

// startChild starts a process and reads its address.
func startChild(cmd *exec.Cmd) (*child, error) {
	out, err := cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	in, err := cmd.StdinPipe()
	if err != nil {
		return nil, err
	}
	cmd.Stderr = os.Stderr
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	c := &child{cmd: cmd, lines: bufio.NewReader(out), in: in}
	line, err := c.line()
	addr, found := strings.CutPrefix(line, listening)
	if err != nil || !found {
		return nil, errors.Join(fmt.Errorf("firehoseload: %s says %q: %v", cmd.Path, line, err), c.stop())
	}
	c.addr = addr
	return c, nil
}

// line reads a line of output. It kills the process after ioTimeout.
func (c *child) line() (string, error) {
	timer := time.AfterFunc(ioTimeout, func() { _ = c.cmd.Process.Kill() })
	defer timer.Stop()
	line, err := c.lines.ReadString('\n')
	return strings.TrimSpace(line), err
}

// stop ends the process, by force if it does not end by itself.
func (c *child) stop() error {
	_ = c.in.Close()
	_ = c.cmd.Process.Signal(syscall.SIGTERM)
	timer := time.AfterFunc(ioTimeout, func() { _ = c.cmd.Process.Kill() })
	defer timer.Stop()
	if err := c.cmd.Wait(); err != nil {
		return fmt.Errorf("firehoseload: %s: %w", c.cmd.Path, err)
	}
	return nil
}

// writes returns a process's count of write system calls (syscw in proc(5)).
func writes(pid int) (float64, error) {
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/io", pid))
	if err != nil {
		return 0, err
	}
	for line := range strings.Lines(string(text)) {
		if value, found := strings.CutPrefix(line, "syscw: "); found {
			return strconv.ParseFloat(strings.TrimSpace(value), 64)
		}
	}
	return 0, fmt.Errorf("firehoseload: process %d has no count of writes", pid)
}
