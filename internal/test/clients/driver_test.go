package clients

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/poll"
	"github.com/sluice-relay/sluice/internal/testrig/process"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

type object = map[string]any

// failure is a client's error.
type failure struct {
	Kind, Reason, Message string
	Done                  int
}

// handling is one call of a driver's handler.
type handling struct {
	Event       event
	By, Session string
}

// line is a line of a driver's output.
type line struct {
	N              int
	Result         json.RawMessage
	Error, Problem *failure
	Handled        *handling
}

// item is what follow yields.
type item struct {
	Event              event
	Fleet, Gap, Cursor string
}

// driver is a process that runs one client.
type driver struct {
	t       *testing.T
	process *os.Process
	input   io.WriteCloser
	last    int // n of the last request
	stderr  relaytest.LogBuffer
	ended   chan struct{}

	mu       sync.Mutex
	replies  map[int]line
	problems []failure
	handled  []handling
}

// environment returns these variables, after those that every client needs.
func (m *team) environment(env ...string) []string {
	python, err := filepath.Abs("../../../engine/client/python")
	must(m.t, err)
	return append([]string{
		"HOME=" + m.home, "XDG_STATE_HOME=", "PYTHONPATH=" + python, "NO_PROXY=*", "no_proxy=*",
		"SLUICE_CA_FILE=" + machine.caFile, "NODE_EXTRA_CA_CERTS=" + machine.caFile, "DO_NOT_TRACK=1",
	}, env...)
}

// driver starts a driver with these variables.
func (m *team) driver(env ...string) *driver {
	t := m.t
	t.Helper()
	cmd := process.Command(m.command[0], m.command[1:], m.environment(env...)...)
	d := &driver{t: t, replies: map[int]line{}, ended: make(chan struct{})}
	cmd.Stderr = &d.stderr
	input, err := cmd.StdinPipe()
	must(t, err)
	d.input = input
	output, err := cmd.StdoutPipe()
	must(t, err)
	must(t, cmd.Start())
	d.process = cmd.Process
	go func() {
		defer close(d.ended)
		d.read(output)
		_ = cmd.Wait() // it is killed
	}()
	t.Cleanup(func() {
		_ = cmd.Process.Kill()
		<-d.ended
		if t.Failed() {
			t.Logf("problems: %.2000s\nstandard error: %.4000s", fmt.Sprint(d.problems), d.stderr.String())
		}
	})
	return d
}

func (d *driver) read(output io.Reader) {
	for r := bufio.NewReader(output); ; {
		text, err := r.ReadBytes('\n')
		if err != nil {
			return
		}
		var l line
		if err := json.Unmarshal(text, &l); err != nil {
			d.t.Errorf("the driver prints %.300q: %v", text, err)
		}
		d.mu.Lock()
		switch {
		case l.Problem != nil:
			d.problems = append(d.problems, *l.Problem)
		case l.Handled != nil:
			d.handled = append(d.handled, *l.Handled)
		default:
			d.replies[l.N] = l
		}
		d.mu.Unlock()
	}
}

// call is a request that may still be running.
type call struct {
	*driver
	n  int
	op string
}

// begin sends a request and returns at once.
func (d *driver) begin(op string, members object) call {
	d.t.Helper()
	d.last++
	request := object{"n": d.last, "op": op}
	maps.Copy(request, members)
	must(d.t, json.NewEncoder(d.input).Encode(request))
	return call{d, d.last, op}
}

// do returns the result of a request that must succeed.
func (d *driver) do(op string, members object) json.RawMessage {
	d.t.Helper()
	return d.begin(op, members).result()
}

// emit emits an event without data.
func (d *driver) emit(session, typ string) {
	d.t.Helper()
	d.do("emit", object{"session": session, "type": typ})
}

// next takes items from the client's iterator.
func (d *driver) next(count int) []item {
	d.t.Helper()
	return d.begin("next", object{"count": count}).items()
}

// awaitProblem waits until the client has reported a problem of a kind.
func (d *driver) awaitProblem(kind string) {
	d.t.Helper()
	poll.Until(d.t, "a problem of the kind "+kind, func() bool {
		d.mu.Lock()
		defer d.mu.Unlock()
		return slices.ContainsFunc(d.problems, func(f failure) bool { return f.Kind == kind })
	})
}

// calls returns the handler's calls so far.
func (d *driver) calls() []handling {
	d.mu.Lock()
	defer d.mu.Unlock()
	return slices.Clone(d.handled)
}

func (c call) peek() (line, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	l, replied := c.replies[c.n]
	return l, replied
}

func (c call) reply() line {
	c.t.Helper()
	poll.Until(c.t, "the reply to "+c.op, func() bool {
		select {
		case <-c.ended:
			return true
		default:
			_, replied := c.peek()
			return replied
		}
	})
	l, replied := c.peek()
	if !replied {
		c.t.Fatalf("the driver has ended during %s", c.op)
	}
	return l
}

func (c call) result() json.RawMessage {
	c.t.Helper()
	l := c.reply()
	if l.Error != nil {
		c.t.Fatalf("%s fails: %+v", c.op, *l.Error)
	}
	return l.Result
}

func (c call) items() []item {
	c.t.Helper()
	return decode[[]item](c.t, c.result())
}

// fails checks that the call fails with a kind, or with "kind/reason".
func (c call) fails(want string) failure {
	c.t.Helper()
	l := c.reply()
	if l.Error == nil {
		c.t.Fatalf("%s returns %.300s, want the error %s", c.op, l.Result, want)
	}
	kind, reason, hasReason := strings.Cut(want, "/")
	hasOtherReason := hasReason && l.Error.Reason != reason
	if l.Error.Kind != kind || hasOtherReason || l.Error.Message == "" {
		c.t.Fatalf("%s fails with %+v, want %s", c.op, *l.Error, want)
	}
	return *l.Error
}

// retry repeats a request of a client with a short timeout, until it succeeds.
func (d *driver) retry(op string, members object) {
	d.t.Helper()
	poll.Until(d.t, op+" succeeds", func() bool { return d.begin(op, members).reply().Error == nil })
}
