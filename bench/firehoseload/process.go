package firehoseload

import (
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strconv"
	"strings"

	"github.com/sluice-relay/sluice/bench/harness"
	"github.com/sluice-relay/sluice/internal/testrig/process"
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
	*process.Process
	addr string
	in   io.WriteCloser
}

// startChild starts a process and reads its address.
func startChild(cmd *exec.Cmd) (*child, error) {
	in, err := cmd.StdinPipe()
	if err != nil {
		return nil, err
	}
	cmd.Stderr = os.Stderr
	p, err := process.Start(cmd)
	if err != nil {
		return nil, err
	}
	c := &child{Process: p, in: in}
	line, err := c.ReadLine()
	addr, found := strings.CutPrefix(line, listening)
	if err != nil || !found {
		return nil, errors.Join(fmt.Errorf("firehoseload: %s says %q: %v", cmd.Path, line, err), c.stop())
	}
	c.addr = addr
	return c, nil
}

// stop closes the standard input, and shuts the process down.
func (c *child) stop() error {
	_ = c.in.Close()
	return c.Stop()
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
