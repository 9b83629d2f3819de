package faults

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/sluice-relay/sluice/internal/testrig/poll"
	"github.com/sluice-relay/sluice/internal/testrig/process"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

// Health is the body of GET /healthz (R50).
type Health struct {
	OK          bool `json:"ok"`
	Sessions    int  `json:"sessions"`
	Subscribers int  `json:"subscribers"`
	Connections int  `json:"connections"`
}

// HealthOf asks for /healthz.
func HealthOf(p *process.Relay) (Health, error) {
	var h Health
	r, err := relaytest.Get(p.Addr, "/healthz", poll.Patience)
	if err != nil {
		return h, err
	}
	if err := json.Unmarshal(r.Body, &h); err != nil || r.Status != 200 || !h.OK {
		return h, fmt.Errorf("faults: /healthz: %d %q: %w", r.Status, r.Body, err)
	}
	return h, nil
}

// BootOf returns the id of this run (R55).
func BootOf(p *process.Relay) (string, error) {
	r, err := relaytest.Get(p.Addr, "/events", poll.Patience)
	if err != nil {
		return "", err
	}
	return bootOf(r.Body)
}

// Gauges are the resource counts that must return to their baseline.
type Gauges struct {
	Subscribers int // from /healthz
	Sockets     int // from /healthz: open WebSockets
	Connections int // open client connections, excluding the query's own
	Claims      int
	HeldBytes   int
	Descriptors int // from /proc
	Goroutines  int // without idle pooled ones and those of the admin listener
}

// Over describes the gauges that exceed the baseline, or returns "". It
// tolerates a few extra goroutines and descriptors for the runtime and the
// admin listener.
func (g Gauges) Over(base Gauges) string {
	var over []string
	check := func(name string, got, want, slack int) {
		if got > want+slack {
			over = append(over, fmt.Sprintf("%s %d, was %d", name, got, want))
		}
	}
	check("subscribers", g.Subscribers, base.Subscribers, 0)
	check("sockets", g.Sockets, base.Sockets, 0)
	check("connections", g.Connections, base.Connections, 0)
	check("claims", g.Claims, base.Claims, 0)
	check("held bytes", g.HeldBytes, base.HeldBytes, 0)
	check("descriptors", g.Descriptors, base.Descriptors, 3)
	check("goroutines", g.Goroutines, base.Goroutines, 4)
	return strings.Join(over, "; ")
}

// GaugesOf reads the relay's current resource counts.
func GaugesOf(p *process.Relay) (Gauges, error) {
	h, err := HealthOf(p)
	if err != nil {
		return Gauges{}, err
	}
	page, err := p.Page("/metrics")
	if err != nil {
		return Gauges{}, err
	}
	g := Gauges{Subscribers: h.Subscribers, Sockets: h.Connections, Descriptors: descriptors(p)}
	for name, at := range map[string]*int{
		"sluice_connections": &g.Connections, "sluice_claims": &g.Claims,
		"sluice_held_bytes": &g.HeldBytes,
	} {
		v, err := process.MetricIn(page, name)
		if err != nil {
			return Gauges{}, err
		}
		*at = int(v)
	}
	g.Goroutines, err = goroutines(p)
	return g, err
}

// pooled are goroutines that come and go by themselves: workers that the
// reactor's pool keeps for some seconds, and connections of the admin listener.
var pooled = [][]byte{[]byte("ants/v2.(*goWorker)"), []byte("net/http.(*conn)"), []byte("net/http.(*connReader)")}

// goroutines counts all but pooled ones.
func goroutines(p *process.Relay) (int, error) {
	page, err := p.Page("/debug/pprof/goroutine?debug=1")
	if err != nil {
		return 0, err
	}
	total := 0
	for stack := range bytes.SplitSeq(page, []byte("\n\n")) {
		head, _, found := bytes.Cut(stack, []byte(" @ "))
		if !found || slices.ContainsFunc(pooled, func(name []byte) bool { return bytes.Contains(stack, name) }) {
			continue
		}
		if i := bytes.LastIndexByte(head, '\n'); i >= 0 { // the first entry follows the page title
			head = head[i+1:]
		}
		n, err := strconv.Atoi(string(head))
		if err != nil {
			return 0, fmt.Errorf("faults: goroutine profile: %q", head)
		}
		total += n
	}
	return total, nil
}

// AwaitBaseline waits until nothing is over base.
func AwaitBaseline(p *process.Relay, base Gauges, timeout time.Duration) error {
	deadline := time.Now().Add(timeout)
	for {
		g, err := GaugesOf(p)
		if err != nil {
			return err
		}
		over := g.Over(base)
		if over == "" {
			return nil
		}
		if time.Now().After(deadline) {
			return fmt.Errorf("faults: over the baseline after %v: %s", timeout, over)
		}
		time.Sleep(50 * time.Millisecond) // pacing
	}
}

// descriptors counts its open descriptors, 0 without /proc.
func descriptors(p *process.Relay) int {
	list, err := os.ReadDir(fmt.Sprintf("/proc/%d/fd", p.PID()))
	if err != nil {
		return 0
	}
	return len(list)
}
