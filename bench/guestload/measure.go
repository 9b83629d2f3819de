package guestload

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"github.com/sluice-relay/sluice/bench/harness"
	"github.com/sluice-relay/sluice/bench/load"
	"github.com/sluice-relay/sluice/internal/testrig/process"
	"github.com/sluice-relay/sluice/internal/testrig/testcert"
)

// The lines of the console that the host reads.
const (
	stepPrefix = "step: "
	passedLine = "passed"
)

// node is a relay and its clients.
type node struct {
	cmd     *exec.Cmd
	relay   *process.Relay
	crowds  crowds
	empty   step // the memory before the first consumer
	console io.Writer
}

// Measure takes the relay at path through a form's sizes, and shuts it down. It
// writes its progress, the relay's log and the results to console.
func Measure(ctx context.Context, path string, f Form, console io.Writer) error {
	dir, err := os.MkdirTemp("", "sluicebench")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	n, err := start(path, dir, f, console)
	if err != nil {
		return err
	}
	defer n.relay.Kill()
	defer n.crowds.close()
	if err := n.crowds.connectAgents(ctx); err != nil {
		return fmt.Errorf("agents: %w", err)
	}
	if err := n.readMemory(&n.empty); err != nil {
		return err
	}
	var s step
	for _, size := range f.Sizes {
		s, err = n.measure(ctx, size)
		if err != nil {
			return fmt.Errorf("%d consumers: %w", size, err)
		}
		n.print(s)
	}
	s.Shutdown, err = n.shutDown(ctx)
	if err != nil {
		return fmt.Errorf("shutdown: %w", err)
	}
	n.print(s)
	_, err = fmt.Fprintln(console, passedLine)
	return err
}

// start starts the relay on files in dir.
func start(path, dir string, f Form, console io.Writer) (*node, error) {
	access := filepath.Join(dir, "access.toml")
	if err := os.WriteFile(access, accessFile(), 0o600); err != nil {
		return nil, err
	}
	env := []string{
		"SLUICE_PROFILE=large-node", "SLUICE_SURFACES=aep", "SLUICE_ACCESS=" + access,
		"SLUICE_HISTORY=1GiB", "SLUICE_DATA=" + filepath.Join(dir, "data"),
		"SLUICE_DELAY=" + delay.String(), "SLUICE_DRAIN=" + f.drain().String(),
		fmt.Sprint("SLUICE_LOOPS=", loops), fmt.Sprint("GOMAXPROCS=", loops+2),
	}
	options := load.Options{Timeout: patience}
	if f.TLS {
		pair := testcert.NewCA().Issue(time.Now().AddDate(0, 1, 0), "127.0.0.1")
		cert, key := pair.Write(dir)
		env = append(env, "SLUICE_TLS_PORT=0", "SLUICE_TLS_CERT="+cert, "SLUICE_TLS_KEY="+key)
		// P-256 is Go's cheapest key exchange. Trusting the certificate itself
		// saves the client a signature check.
		options.TLS = &tls.Config{RootCAs: x509.NewCertPool(), ServerName: "127.0.0.1", CurvePreferences: []tls.CurveID{tls.CurveP256}}
		options.TLS.RootCAs.AppendCertsFromPEM(pair.CertPEM)
	}
	cmd := process.RelayCommand(path, []string{"serve"}, env...)
	cmd.Stderr = console
	relay, err := process.StartRelay(cmd)
	if err != nil {
		return nil, err
	}
	options.Addr = relay.Addr
	if f.TLS {
		options.Addr = relay.TLSAddr
	}
	return &node{cmd: cmd, relay: relay, crowds: crowds{options: options, cast: newCast()}, console: console}, nil
}

func (n *node) print(s step) {
	text, _ := json.Marshal(s)
	_, _ = fmt.Fprintf(n.console, "%s%s\n", stepPrefix, text)
}

// measure grows the consumers to a size, and measures that.
func (n *node) measure(ctx context.Context, size int) (s step, err error) {
	s.Consumers = size
	publish := func(cues []load.Cue) work {
		return func() (int64, error) {
			deliveries, err := n.crowds.publish(ctx, cues, 0)
			s.Deliveries += deliveries
			return deliveries, err
		}
	}
	page := func(path string) work {
		return func() (int64, error) {
			_, err := n.relay.Page(path)
			return int64(size), err
		}
	}
	// Short work is tried twice, because a garbage collection may fall into it.
	for _, part := range []struct {
		name  string
		cost  *float64
		tries int
		work  work
	}{
		{"set-up", &s.SetUp, 1, func() (int64, error) { return n.grow(ctx, size) }},
		{"flow", &s.Flow, 1, publish(flow())},
		{"questions", &s.Question, 2, publish(questions())},
		{"/metrics", &s.MetricsPage, 2, page("/metrics")},
		{"/consumers", &s.ConsumersPage, 2, page("/consumers")},
	} {
		*part.cost, err = n.cheapest(part.tries, part.work)
		if err != nil {
			return s, fmt.Errorf("%s: %w", part.name, err)
		}
		_, _ = fmt.Fprintf(n.console, "%s: %.0f instructions each\n", part.name, *part.cost)
	}
	err = n.readMemory(&s)
	s.Resident -= n.empty.Resident
	s.Peak -= n.empty.Resident
	s.Heap -= n.empty.Heap
	s.Slab -= n.empty.Slab
	return s, err
}

// work does something, and returns how many things share its cost.
type work func() (count int64, err error)

// cheapest returns the relay's instructions for each thing, in the best try.
func (n *node) cheapest(tries int, w work) (float64, error) {
	least := math.Inf(1)
	for range tries {
		var count int64
		cpu, err := harness.CPUDuring(n.relay.PID(), func() (err error) {
			count, err = w()
			return err
		})
		if err != nil {
			return 0, err
		}
		least = min(least, instructionsEach(cpu, count))
	}
	return least, nil
}

func instructionsEach(cpu time.Duration, count int64) float64 {
	return float64(cpu) * instructionsPerNanosecond / float64(count)
}

// grow connects consumers up to a size, and returns how many are new.
func (n *node) grow(ctx context.Context, size int) (int64, error) {
	before := n.crowds.consumers
	for n.crowds.consumers < size {
		if err := n.crowds.grow(ctx, size); err != nil {
			return 0, err
		}
		_, _ = fmt.Fprintf(n.console, "%d consumers are connected\n", n.crowds.consumers)
	}
	return int64(size - before), nil
}

// readMemory fills in the memory of s. It ends with a garbage collection.
func (n *node) readMemory(s *step) (err error) {
	s.Resident, s.Peak, err = n.relay.Memory()
	if err != nil {
		return err
	}
	s.Slab, err = slabBytes()
	if err != nil {
		return err
	}
	if err := n.relay.Collect(); err != nil {
		return err
	}
	heap, err := n.relay.Metric("go_memstats_heap_alloc_bytes")
	s.Heap = int64(heap)
	return err
}

// shutDown returns the instructions that each consumer adds to a shutdown. It
// fails unless the relay closed all connections in time, and logged no error.
func (n *node) shutDown(ctx context.Context) (float64, error) {
	before, err := load.CPUTime(n.relay.PID())
	if err != nil {
		return 0, err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stopped := make(chan error, 1)
	go func() {
		stopped <- n.relay.StopWithin(patience)
		cancel()
	}()
	_, err = n.crowds.play(ctx, nil, patience)
	if errors.Is(err, context.Canceled) {
		err = nil
	}
	if err := errors.Join(err, <-stopped); err != nil {
		return 0, err
	}
	if lines := n.relay.Problems(); len(lines) > 0 {
		return 0, fmt.Errorf("the relay logs: %s", lines[0])
	}
	state := n.cmd.ProcessState
	return instructionsEach(state.UserTime()+state.SystemTime()-before, int64(n.crowds.consumers)), nil
}
