package memorylimit

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/testrig/fixture"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
	"github.com/sluice-relay/sluice/internal/testrig/process"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
	"github.com/sluice-relay/sluice/internal/testrig/testrelay"
)

const (
	limitBytes = 256 << 20
	token      = "a-token-for-the-memory-tests"
	// patience is only used up when a test fails.
	patience = 2 * time.Minute
)

var program = flag.String("program", "", "path of sluice; by default it is built")

func TestMain(m *testing.M) {
	flag.Parse()
	if *program != "" {
		os.Exit(m.Run())
	}
	os.Exit(testrelay.MainWithProgram(m, program))
}

// relay is the program in a cgroup of limitBytes.
type relay struct {
	*process.Relay
	t   *testing.T
	seq atomic.Uint64
}

// inGroup returns the arguments of sh that run the program in a new cgroup.
func inGroup(t *testing.T, args ...string) []string {
	procs := filepath.Join(newGroup(t, limitBytes), "cgroup.procs")
	return append([]string{"-c", `echo $$ >"$0" && exec "$@"`, procs, *program}, args...)
}

// start starts a relay. When the test ends, it must serve again, and stop cleanly.
func start(t *testing.T, env ...string) *relay {
	r := startIn(t, t.TempDir(), env...)
	t.Cleanup(r.checkRecovery)
	return r
}

// startIn starts a relay on a data directory, and kills it when the test ends.
func startIn(t *testing.T, data string, env ...string) *relay {
	env = append(env, "AEP_TOKEN="+token, "SLUICE_SURFACES=aep", "SLUICE_DATA="+data, "GOMEMLIMIT=", "GOGC=")
	p, err := process.StartRelay(process.RelayCommand("sh", inGroup(t, "serve"), env...))
	fixture.NoError(t, err)
	t.Cleanup(p.Kill)
	return &relay{Relay: p, t: t}
}

func (r *relay) checkRecovery() {
	if r.t.Failed() {
		r.t.Log(r.Tail())
		return
	}
	r.await("an event is accepted again", func() bool { return r.post(token, r.batch("last", 1, 100)) == 202 })
	_, peak, _ := r.Memory()
	r.t.Logf("peak resident size %d MiB, %v shortages", peak>>20, r.metric("sluice_memory_shortages_total"))
	fixture.NoError(r.t, r.Stop())
	for _, line := range r.Problems() {
		r.t.Error(line)
	}
}

// await polls until done, and fails at once if the relay ends.
func (r *relay) await(what string, done func() bool) {
	r.t.Helper()
	inTime := poll.Within(patience, func() bool { return !r.Alive() || done() })
	if !r.Alive() {
		r.t.Fatalf("R2799: the relay was killed before %s\n%s", what, r.Tail())
	}
	if !inTime {
		r.t.Fatalf("timed out before %s", what)
	}
}

// metric returns 0 if the relay does not answer.
func (r *relay) metric(name string) float64 {
	value, _ := r.Metric(name)
	return value
}

// batch returns events that may not be shed.
func (r *relay) batch(session string, count, eventBytes int) string {
	events := make([]string, count)
	for i := range events {
		events[i] = relaytest.Padded(session, r.seq.Add(1), "notice", eventBytes).JSON()
	}
	return relaytest.NDJSON(events...)
}

// post returns the status of the answer, or 0 without one.
func (r *relay) post(token, body string) int {
	return r.send("/events", "application/x-ndjson", token, body)
}

func (r *relay) send(path, contentType, token, body string) int {
	head := fmt.Sprintf("POST %s HTTP/1.1\r\nHost: relay\r\nAuthorization: Bearer %s\r\nAEP-Version: 0.1\r\n"+
		"Content-Type: %s\r\nContent-Length: %d\r\n\r\n", path, token, contentType, len(body))
	c, err := relaytest.Dial(r.Addr)
	if err != nil {
		return 0
	}
	defer c.Close()
	go func() { _ = c.SendString(head + body) }() // a refusal may come before the end
	res, err := c.ReadResponse("POST", patience)
	if err != nil {
		return 0
	}
	return res.Status
}

// repeat runs step again and again on each of n goroutines, until the test ends or calls stop.
func (r *relay) repeat(n int, step func(worker int)) (stop func()) {
	var stopped atomic.Bool
	var workers sync.WaitGroup
	for i := range n {
		workers.Go(func() {
			for !stopped.Load() && r.Alive() {
				step(i)
			}
		})
	}
	stop = func() {
		stopped.Store(true)
		workers.Wait()
	}
	r.t.Cleanup(stop)
	return stop
}

// stall opens a stream and never reads it. refused reports a 503 that names memory.
func (r *relay) stall(target string) (s *relaytest.Stream, refused bool) {
	s, err := relaytest.OpenStream(r.Addr, target, relaytest.StreamOptions{Token: token, RecvBytes: 4 << 10})
	if err != nil {
		return nil, false
	}
	if s.Response.Status == 200 {
		return s, false
	}
	_ = s.Close()
	return nil, s.Response.Status == 503 && strings.Contains(string(s.Response.Body), "memory is short")
}
