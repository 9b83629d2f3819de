package keptfaults

import (
	"fmt"
	"os/exec"
	"slices"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/engine/client"
	"github.com/sluice-relay/sluice/internal/testrig/process"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

// onEachStore runs a benchmark on a file, and on one NATS server.
func onEachStore(b *testing.B, run func(*testing.B, func(testing.TB) *world)) {
	b.Run("file", func(b *testing.B) { run(b, func(tb testing.TB) *world { return newFileWorld(tb) }) })
	b.Run("nats", func(b *testing.B) { run(b, func(tb testing.TB) *world { return newClusterWorld(tb, 1) }) })
}

// batch waits for the Allows of count new keys, width at once. It reports a failure
// to the benchmark, and any goroutine may call it.
type batch func(prefix string, count, width int)

// withEachWorker runs a benchmark on each store, with bare requests and with each client.
func withEachWorker(b *testing.B, run func(*testing.B, *node, batch)) {
	onEachStore(b, func(b *testing.B, newWorld func(testing.TB) *world) {
		for _, worker := range []struct {
			name  string
			start func(*node) batch
		}{
			{"wire", wireWorker},
			{"go", goWorker},
			{"node", scriptWorker("node", "testdata/worker.mjs")},
			{"python", pythonWorker},
		} {
			b.Run(worker.name, func(b *testing.B) {
				n := newWorld(b).join(current)
				run(b, n, worker.start(n))
			})
		}
	})
}

func batchOf(tb testing.TB, isAllowed func(key string) (bool, error)) batch {
	return func(prefix string, count, width int) {
		together(count, width, func(i int) {
			if ok, err := isAllowed(fmt.Sprint(prefix, "-", i)); !ok {
				tb.Errorf("%s-%d is not allowed: %v", prefix, i, err)
			}
		})
	}
}

func wireWorker(n *node) batch {
	return batchOf(n.tb, func(key string) (bool, error) {
		c := newCall(key)
		c.wait = 25 * time.Second
		for {
			if r, err := c.ask(n.tb.Context(), n.itself); r.State != "open" {
				return r.String() == allowed, err
			}
		}
	})
}

func goWorker(n *node) batch {
	sluice, err := client.Connect(client.Options{URL: "http://" + n.addr, Token: tokenOf("worker"), Agent: "refunds"})
	must(n.tb, err)
	n.tb.Cleanup(func() { _ = sluice.Close(n.tb.Context()) }) // it has published nothing
	session := sluice.Session(askingSession)
	return batchOf(n.tb, func(key string) (bool, error) {
		answer, err := session.Ask(n.tb.Context(), client.Question{Prompt: "Refund " + key + "?", Key: key})
		return answer.Allowed, err
	})
}

func pythonWorker(n *node) batch {
	if exec.Command("python3", "-c", "import websockets.asyncio").Run() != nil {
		n.tb.Skip(`needs python3 with websockets, which "make bench-approvals" installs`)
	}
	return scriptWorker("python3", "-B", "testdata/worker.py")(n)
}

func scriptWorker(program string, args ...string) func(*node) batch {
	return func(n *node) batch {
		if _, err := exec.LookPath(program); err != nil {
			n.tb.Skip(err)
		}
		cmd := process.Command(program, args,
			"SLUICE_URL=http://"+n.addr, "AEP_TOKEN="+tokenOf("worker"), "PYTHONPATH=../../../../engine/client/python")
		input, err := cmd.StdinPipe()
		must(n.tb, err)
		script, err := process.Start(cmd)
		must(n.tb, err)
		n.tb.Cleanup(script.Kill)
		return func(prefix string, count, width int) {
			fmt.Fprintln(input, prefix, count, width)
			if _, err := script.ReadLine(); err != nil {
				n.tb.Errorf("%v\n%s", err, script.Tail())
			}
		}
	}
}

// attend opens a desk for the rest of a benchmark.
func (n *node) attend(filter object, see func(event)) *desk {
	d, err := n.openDesk("ada", filter, see)
	must(n.tb, err)
	n.tb.Cleanup(d.close)
	return d
}

// quantile returns milliseconds.
func quantile(times []time.Duration, q float64) float64 {
	slices.Sort(times)
	return times[int(q*float64(len(times)-1))].Seconds() * 1000
}

// BenchmarkWake measures the time from sending an answer until a waiting worker has it.
// In turn with that, it measures the acknowledgement of one stored event.
func BenchmarkWake(b *testing.B) {
	// pause lets the worker begin its wait, and the relay finish its writes.
	const pause = 10 * time.Millisecond
	withEachWorker(b, func(b *testing.B, n *node, work batch) {
		questions := make(chan event, 1)
		d := n.attend(object{"type": "attention.requested"}, func(question event) { questions <- question })
		wake := func(prefix string) time.Duration {
			woken := make(chan time.Time, 1)
			go func() {
				work(prefix, 1, 1)
				woken <- time.Now()
			}()
			var answer order
			select {
			case question := <-questions:
				answer = newOrder(question, "allow")
			case <-woken:
				b.Fatal("the worker has not asked")
			}
			time.Sleep(pause)
			begun := time.Now()
			d.write(answer.text)
			return (<-woken).Sub(begun)
		}
		wake("warm")
		var wakes, acks []time.Duration
		for b.Loop() {
			wakes = append(wakes, wake(fmt.Sprint("wake", len(wakes))))
			text := []byte(relaytest.Event{Session: "other", Seq: uint64(len(acks))}.JSON())
			time.Sleep(pause)
			begun := time.Now()
			_, err := n.do(b.Context(), tokenOf("worker"), "POST", "/events", text)
			must(b, err)
			acks = append(acks, time.Since(begun))
		}
		b.ReportMetric(0, "ns/op")
		b.ReportMetric(quantile(wakes, 0.5), "p50-ms")
		b.ReportMetric(quantile(wakes, 0.99), "p99-ms")
		b.ReportMetric(quantile(acks, 0.5), "ack-p50-ms")
		b.ReportMetric(quantile(wakes, 0.5)/quantile(acks, 0.5), "p50/ack")
	})
}

// BenchmarkApprovals asks, answers and takes, 64 questions at once.
func BenchmarkApprovals(b *testing.B) {
	const (
		width = 64
		count = 10 * width
	)
	withEachWorker(b, func(b *testing.B, n *node, work batch) {
		// The relay applies one connection's commands in turn, so each question has a person of its own.
		people := make([]*desk, width)
		for i := range people {
			people[i] = n.attend(object{"session": "none"}, func(event) {})
		}
		answered := 0
		n.attend(object{"type": "attention.requested"}, func(question event) {
			people[answered%width].write(newOrder(question, "allow").text)
			answered++
		})
		work("warm", width, width)
		batches := 0
		for b.Loop() {
			work(fmt.Sprint("batch", batches), count, width)
			if b.Failed() {
				b.FailNow()
			}
			batches++
		}
		b.ReportMetric(0, "ns/op")
		b.ReportMetric(float64(batches*count)/b.Elapsed().Seconds(), "approvals/s")
	})
}
