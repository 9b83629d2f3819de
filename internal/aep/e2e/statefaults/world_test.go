package statefaults

import (
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/natstest"
	"github.com/sluice-relay/sluice/internal/testrig/process"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
	"github.com/sluice-relay/sluice/internal/testrig/testrelay"
)

var (
	current string // the path of this version's program
	seeds   = testrelay.SeedFlag("state.seed")
	fleets  = []string{"blue", "red"} // their sessions have the same names
	// busyFleets are those that publish during an upgrade under load.
	busyFleets = append([]string{"green"}, fleets...)
)

const (
	fillerFleet   = "filler" // its rows are not compared
	fillerSession = "filler"
	logBytes      = 1 << 20
	fillerBytes   = logBytes / 32 // of one request
)

func TestMain(m *testing.M) { os.Exit(testrelay.MainWithProgram(m, &current)) }

// world is one log, the relays that use it, and the agents whose events it has got.
type world struct {
	t        *testing.T
	random   *rand.Rand
	settings []string
	dir      string // of history.db; "" in a cluster
	alike    string // a released program that must have the same totals as this version
	crowded  bool   // other sessions take the memory for summaries, and the rows of a watch

	nodes   []*node // those that run
	all     []*node
	agents  []*agent
	deleted []*agent
	filled  int               // bytes of filler so far
	padded  map[string]uint64 // events of each fleet's filler
	hasLost bool              // there has been a real loss
	// lacksErased says that totals were counted from a log from which a session was erased.
	lacksErased bool
	steps       []string
}

func newFileWorld(t *testing.T) *world {
	dir := t.TempDir()
	w := newWorld(t, "SLUICE_DATA="+dir)
	w.dir = dir
	return w
}

func newClusterWorld(t *testing.T) *world {
	return newWorld(t, "SLUICE_DATA="+t.TempDir(), "SLUICE_CLUSTER="+natstest.Start(t, 1).URL())
}

func newWorld(t *testing.T, settings ...string) *world {
	var grants strings.Builder
	for _, fleet := range append([]string{fillerFleet}, busyFleets...) {
		fmt.Fprintf(&grants, "[[grant]]\nname = %q\nfleet = %[1]q\ntoken = %q\nmay = ['publish', 'observe', 'operate']\n", fleet, token(fleet))
	}
	w := &world{t: t, random: seeds.Rand(t), padded: map[string]uint64{}, settings: append(settings,
		testrelay.Access(t, grants.String()), fmt.Sprint("SLUICE_HISTORY=", logBytes>>20, "MiB"),
		"AEP_HOST=127.0.0.1", "AEP_PORT=0", "SLUICE_ADMIN=127.0.0.1:0", "SLUICE_SURFACES=aep", "SLUICE_WATCH_TICK=10ms")}
	t.Cleanup(w.explainFailure)
	return w
}

func (w *world) note(format string, args ...any) {
	w.steps = append(w.steps, fmt.Sprintf(format, args...))
}

func (w *world) explainFailure() {
	if !w.t.Failed() {
		return
	}
	w.t.Logf("steps:\n%s", strings.Join(w.steps, "\n"))
	for _, n := range w.all[max(len(w.all)-4, 0):] {
		w.t.Logf("log of %s:\n%s", n.Addr, n.Tail())
	}
}

func (w *world) start(program string) *node {
	n := &node{t: w.t, program: program}
	cmd := process.Command(program, []string{"serve"}, w.settings...)
	cmd.Stderr = &n.log
	var err error
	n.Relay, err = process.StartRelay(cmd)
	must(w.t, err)
	w.t.Cleanup(n.Kill)
	// The log and the address come through two pipes. This line follows all warnings of the start.
	n.awaitLine("msg=listening", 1)
	w.nodes = append(w.nodes, n)
	w.all = append(w.all, n)
	w.note("start %s; reads the whole log: %t", n.Addr, n.readWholeLog())
	return n
}

func (w *world) stop(n *node) {
	w.note("stop %s", n.Addr)
	must(w.t, n.Stop())
	w.forget(n)
}

func (w *world) kill(n *node) {
	w.note("kill %s", n.Addr)
	n.Kill()
	w.forget(n)
}

func (w *world) forget(n *node) {
	w.nodes = slices.DeleteFunc(w.nodes, func(other *node) bool { return other == n })
	for _, line := range n.Problems() {
		w.t.Errorf("%s has logged: %s", n.Addr, line)
	}
}

func (w *world) anyNode() *node { return pick(w.random, w.nodes) }

func pick[T any](random *rand.Rand, list []T) T { return list[random.IntN(len(list))] }

// agent returns the session's agent, which is new if the session is unknown or deleted.
func (w *world) agent(fleet, session string) *agent {
	if a := w.find(fleet, session); a != nil {
		return a
	}
	a := &agent{fleet: fleet, session: session, secret: letters(w.random, 24), totals: w.random.IntN(2) == 0, bornAt: w.filled}
	w.agents = append(w.agents, a)
	return a
}

func (w *world) find(fleet, session string) *agent {
	i := slices.IndexFunc(w.agents, func(a *agent) bool { return a.fleet == fleet && a.session == session })
	if i < 0 {
		return nil
	}
	return w.agents[i]
}

// advance makes an agent publish up to count new events or spans. With resend, the request
// begins with some that it has published before.
func (w *world) advance(a *agent, count int, resend bool) {
	before := a.count()
	for range count {
		if a.reports() {
			a.spans++
		} else if !a.isDone() {
			a.act(w.random)
		}
	}
	from := before
	if resend {
		from = max(w.random.IntN(before+3)-2, 0)
	}
	if from == a.count() {
		return
	}
	w.publish(a, from)
	isNew := a.count() > before
	if isNew || !a.reports() { // a span that is held is not stored again
		a.writtenAt = w.filled
		a.mayBeMissing = false
	}
	if isNew && from == 0 {
		a.exposed = false
	}
}

func (w *world) publish(a *agent, from int) {
	n := w.anyNode()
	w.note("%s sends %d to %d to %s", a, from, a.count()-1, n.Addr)
	if a.reports() {
		n.catchUp() // only a cluster's node does so by itself (R1228)
	}
	path, contentType, body := a.request(from)
	n.do(a.fleet, "POST", path, contentType, body)
	w.countUsage(a)
}

// waiting returns a new agent that has a label, usage and an open question.
func (w *world) waiting(session string) *agent { return w.waitingIn(fleets[0], session) }

func (w *world) waitingIn(fleet, session string) *agent {
	a := w.agent(fleet, session)
	a.act(w.random)
	a.add("x.sluice.usage.reported", "", "", "", usage{1000, 40})
	a.add("progress.status", "", "paused", "", usage{})
	a.ask("")
	w.publish(a, 0)
	return a
}

// fill appends about this many bytes to the log, in equal parts for each fleet. No running
// node falls behind a trim.
func (w *world) fill(bytes int) { w.fillAs(append([]string{fillerFleet}, fleets...), bytes) }

func (w *world) fillAs(all []string, bytes int) {
	w.note("fill %d KiB", bytes>>10)
	for end := w.filled + bytes; w.filled < end; w.filled += fillerBytes {
		w.pad(w.anyNode(), all[w.filled/fillerBytes%len(all)])
		if w.filled%(logBytes/4) == 0 {
			w.catchUp()
		}
	}
	w.catchUp()
}

// pad publishes the next event of a fleet's filler.
func (w *world) pad(n *node, fleet string) {
	n.do(fleet, "POST", "/events", "application/json", w.filler(w.padded[fleet]))
	w.padded[fleet]++
}

func (w *world) filler(seq uint64) string {
	return relaytest.Event{Agent: "crowd", Session: fillerSession, Seq: seq, Data: fmt.Sprintf(`{"pad":%q}`, letters(w.random, fillerBytes))}.JSON()
}

// crowd publishes more summaries to the first fleet than memory has room for (R845).
func (w *world) crowd() {
	const requests, perRequest = 30, 100
	w.note("crowd")
	pad := strings.Repeat("x", 1000)
	for range requests {
		var texts []string
		for range perRequest {
			person := relaytest.NewID() + pad // one person would push out only their own sessions
			texts = append(texts, relaytest.Event{
				Type: "session.started", Agent: "crowd", Session: relaytest.NewID(),
				Extra: fmt.Sprintf(`"sluiceproject":%q,"sluiceperson":%q`, pad, person), Data: fmt.Sprintf(`{"label":%q}`, pad),
			}.JSON())
		}
		w.anyNode().do(fleets[0], "POST", "/events", "application/x-ndjson", relaytest.NDJSON(texts...))
	}
	w.filled += logBytes // like filler, it drives out what the log and the buffers had
}

func (w *world) catchUp() {
	for _, n := range w.nodes {
		n.catchUp()
	}
}

// mayBeTrimmed reports whether the log may have dropped what it stored at that much filler.
func (w *world) mayBeTrimmed(at int) bool { return w.filled-at > logBytes/2 }

// loseCheckpoint records that a node has had only the log, which is a loss if that is trimmed.
func (w *world) loseCheckpoint() {
	if !w.mayBeTrimmed(0) {
		return
	}
	w.note("a real loss")
	w.hasLost = true
	for _, a := range w.agents {
		a.exposed, a.reordered = true, true
		a.mayBeMissing = a.mayBeMissing || w.mayBeTrimmed(a.writtenAt)
	}
}

func (w *world) delete(n *node, a *agent) {
	w.note("delete %s on %s", a, n.Addr)
	n.catchUp() // it may not know the fleet yet
	n.do(a.fleet, "DELETE", "/sessions?session="+a.session, "text/plain", "")
	w.agents = slices.DeleteFunc(w.agents, func(other *agent) bool { return other == a })
	w.deleted = append(w.deleted, a)
	w.lacksErased = w.lacksErased || !w.hasExactTotals(n)
}

func (w *world) hasExactTotals(n *node) bool { return n.program == current || n.program == w.alike }
