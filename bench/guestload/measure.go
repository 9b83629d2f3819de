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

	"github.com/sluice-relay/sluice/bench/load"
	"github.com/sluice-relay/sluice/bench/results"
	"github.com/sluice-relay/sluice/bench/server"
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
	relay   *server.Server
	crowds  crowds
	empty   memory // before the first consumer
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
	n.empty, err = n.readMemory()
	if err != nil {
		return err
	}
	for _, size := range f.Sizes {
		values, err := n.measure(ctx, size)
		if err != nil {
			return fmt.Errorf("%d consumers: %w", size, err)
		}
		n.print(values...)
	}
	cost, err := n.shutDown(ctx)
	if err != nil {
		return fmt.Errorf("shutdown: %w", err)
	}
	n.print(shutdown.Of(cost))
	_, err = fmt.Fprintln(console, passedLine)
	return err
}

// start starts the relay on files in dir. Package server cannot: the log has to reach the
// console, and the cost of a shutdown is known only from the state of the ended process.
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
	return &node{cmd: cmd, relay: &server.Server{Relay: *relay}, crowds: crowds{options: options, cast: newCast()}, console: console}, nil
}

func (n *node) print(values ...results.Value) {
	text, _ := json.Marshal(step{n.crowds.consumers, values})
	_, _ = fmt.Fprintf(n.console, "%s%s\n", stepPrefix, text)
}

// measure grows the consumers to a size, and measures that.
func (n *node) measure(ctx context.Context, size int) (values []results.Value, err error) {
	var total int64
	publish := func(cues []load.Cue) work {
		return func() (int64, error) {
			deliveries, err := n.crowds.publish(ctx, cues, 0)
			total += deliveries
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
		measure results.Measure
		tries   int
		work    work
	}{
		{setUp, 1, func() (int64, error) { return n.grow(ctx, size) }},
		{flowCost, 1, publish(flow())},
		{questionCost, 2, publish(questions())},
		{metricsPage, 2, page("/metrics")},
		{consumersPage, 2, page("/consumers")},
	} {
		cost, err := n.cheapest(part.tries, part.work)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", part.measure.Name, err)
		}
		values = append(values, part.measure.Of(cost))
		_, _ = fmt.Fprintf(n.console, "%s: %.0f instructions\n", part.measure.Name, cost)
	}
	now, err := n.readMemory()
	each := func(bytes int64) float64 { return float64(bytes) / float64(size) }
	return append(values, delivered.Of(float64(total)),
		resident.Of(each(now.resident-n.empty.resident)), peak.Of(each(now.peak-n.empty.resident)),
		heap.Of(each(now.heap-n.empty.heap)), slab.Of(each(now.slab-n.empty.slab)/2)), err
}

// work does something, and returns how many things share its cost.
type work func() (count int64, err error)

// cheapest returns the relay's instructions for each thing, in the best try.
func (n *node) cheapest(tries int, w work) (float64, error) {
	least := math.Inf(1)
	for range tries {
		var count int64
		cpu, err := n.relay.CPUDuring(func() (err error) {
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

// memory is in bytes. slab is the kernel's, for both ends of all connections.
type memory struct{ resident, peak, heap, slab int64 }

// readMemory ends with a garbage collection.
func (n *node) readMemory() (m memory, err error) {
	m.resident, m.peak, err = n.relay.Memory()
	if err != nil {
		return m, err
	}
	m.slab, err = slabBytes()
	if err != nil {
		return m, err
	}
	if err := n.relay.Collect(); err != nil {
		return m, err
	}
	live, err := n.relay.Metric("go_memstats_heap_alloc_bytes")
	m.heap = int64(live)
	return m, err
}

// shutDown returns the instructions that each consumer adds to a shutdown. It
// fails unless the relay closed all connections in time, and logged no error.
func (n *node) shutDown(ctx context.Context) (float64, error) {
	before, err := n.relay.CPUTime()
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
	if err := n.relay.CheckLog(); err != nil {
		return 0, err
	}
	state := n.cmd.ProcessState
	return instructionsEach(state.UserTime()+state.SystemTime()-before, int64(n.crowds.consumers)), nil
}
