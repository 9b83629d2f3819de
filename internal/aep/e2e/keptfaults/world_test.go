package keptfaults

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/natstest"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
	"github.com/sluice-relay/sluice/internal/testrig/process"
	"github.com/sluice-relay/sluice/internal/testrig/testrelay"
)

var (
	current string // the path of this version's program
	seeds   = testrelay.SeedFlag("kept.seed")
)

func TestMain(m *testing.M) {
	if os.Getenv(asChild) != "" {
		fmt.Fprintln(os.Stderr, "the worker ends:", runChild())
		os.Exit(1)
	}
	if current = os.Getenv("SLUICE_BIN"); current != "" { // the optimized build, for the benchmarks
		os.Exit(m.Run())
	}
	os.Exit(testrelay.MainWithProgram(m, &current))
}

// The names of the history's two streams in NATS.
const (
	logStream    = "sluice"
	recordStream = "KV_sluice_questions"
)

// rights are those of each grant. All are in one fleet.
var rights = map[string]string{
	"worker":   "'publish'",
	"ada":      "'observe', 'control'",
	"bob":      "'observe', 'control'",
	"operator": "'observe', 'operate'",
}

func tokenOf(grant string) string { return grant + "-0123456789abcdef0123456789abcdef" }

// accessFile returns the setting for an access file with all grants, and more tables.
func accessFile(tb testing.TB, more string) string { return testrelay.Access(tb, accessText(more)) }

func accessText(more string) string {
	var text strings.Builder
	for name, may := range rights {
		text.WriteString(grantTable(name, may))
	}
	return text.String() + more
}

func grantTable(name, may string) string {
	return fmt.Sprintf("[[grant]]\nname = %q\nfleet = 'blue'\ntoken = %q\nmay = [%s]\n", name, tokenOf(name), may)
}

// employ makes an approver the only further grant in the access file of a setting, and waits
// until the nodes have read that.
func employ(tb testing.TB, setting, approver string, nodes ...*node) {
	tb.Helper()
	_, path, _ := strings.Cut(setting, "=")
	must(tb, os.WriteFile(path+".new", []byte(accessText(grantTable(approver, rights["ada"]))), 0o600))
	must(tb, os.Rename(path+".new", path))
	for _, n := range nodes {
		must(tb, n.relay.Signal(syscall.SIGHUP))
		poll.Until(tb, n.addr+" knows "+approver, func() bool {
			_, err := n.do(tb.Context(), tokenOf(approver), "GET", "/questions?limit=1", nil)
			return err == nil
		})
	}
}

func must(tb testing.TB, err error) {
	tb.Helper()
	if err != nil {
		tb.Fatal(err)
	}
}

// world is one history and the relays that share it.
type world struct {
	// Immutable after construction.
	tb       testing.TB
	settings []string
	access   string            // the setting for the access file
	dir      string            // of history.db; "" in a cluster
	nats     *natstest.Cluster // nil with a file
	http     *http.Client

	// Guarded by mu.
	mu    sync.Mutex
	nodes []*node
}

// node is a relay. It keeps its address over restarts.
type node struct {
	// Immutable after construction.
	*world
	addr string
	own  []string // its settings

	// Owned by the test's goroutine.
	relay *process.Relay
}

func newFileWorld(tb testing.TB, settings ...string) *world {
	dir := tb.TempDir()
	w := newWorld(tb, append(settings, "SLUICE_DATA="+dir))
	w.dir = dir
	return w
}

func newClusterWorld(tb testing.TB, servers int, settings ...string) *world {
	nats := natstest.Start(tb, servers)
	w := newWorld(tb, append(settings, "SLUICE_DATA="+tb.TempDir(), "SLUICE_CLUSTER="+nats.URL()))
	w.nats = nats
	return w
}

func newWorld(tb testing.TB, settings []string) *world {
	access := accessFile(tb, "")
	defaults := []string{access, "SLUICE_SURFACES=aep", "SLUICE_ADMIN=off", "SLUICE_HISTORY=1GiB"}
	transport := &http.Transport{MaxIdleConnsPerHost: 256}
	tb.Cleanup(transport.CloseIdleConnections)
	return &world{tb: tb, access: access, settings: append(defaults, settings...), http: &http.Client{Transport: transport}}
}

// join starts one more node.
func (w *world) join(program string, settings ...string) *node {
	port := testrelay.FixedPort(w.tb)
	n := &node{world: w, addr: "127.0.0.1:" + port, own: slices.Concat(w.settings, settings, []string{"AEP_PORT=" + port})}
	n.start(program)
	w.mu.Lock()
	defer w.mu.Unlock()
	w.nodes = append(w.nodes, n)
	return n
}

func (w *world) allNodes() []*node {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.Clone(w.nodes)
}

// anyNode chooses as a load balancer does. The node may be down.
func (w *world) anyNode() *node {
	nodes := w.allNodes()
	return nodes[rand.IntN(len(nodes))]
}

// command runs this version's program with the world's settings, and returns its output.
func (w *world) command(grant string, args ...string) string {
	w.tb.Helper()
	env := w.settings
	if grant != "" {
		env = []string{"AEP_TOKEN=" + tokenOf(grant)}
	}
	out, err := process.Command(current, args, env...).CombinedOutput()
	if err != nil {
		w.tb.Fatalf("sluice %s: %v\n%s", strings.Join(args, " "), err, out)
	}
	return string(out)
}

func (n *node) start(program string) {
	relay := testrelay.Run(n.tb, process.RelayCommand(program, []string{"serve"}, n.own...))
	n.relay = relay
	n.tb.Cleanup(func() {
		for _, line := range relay.Problems() {
			n.tb.Errorf("%s has logged: %s", n.addr, line)
		}
		if n.tb.Failed() {
			n.tb.Logf("log of %s:\n%s", n.addr, relay.Tail())
		}
	})
}

func (n *node) stop() {
	n.tb.Helper()
	must(n.tb, n.relay.Stop())
}

// crash kills the node and starts it again.
func (n *node) crash() {
	n.relay.Kill()
	n.start(current)
}

// replace stops the node gracefully, and starts a program in its place.
func (n *node) replace(program string) {
	n.stop()
	n.start(program)
}
