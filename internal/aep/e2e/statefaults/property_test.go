package statefaults

import (
	"fmt"
	"slices"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/poll"
	"github.com/sluice-relay/sluice/internal/testrig/slow"
)

// Covers R1600, R1603, R1606, R1607, R1609 and R2302.
func TestRowsEqualTheModel(t *testing.T) {
	t.Parallel()
	runRounds(t, newFileWorld, 1)
}

// Covers R809 and R1608.
func TestRowsEqualTheModelOnASharedFile(t *testing.T) {
	t.Parallel()
	runRounds(t, newFileWorld, 2)
}

// Covers R1602.
func TestRowsEqualTheModelBeyondTheRoomInMemory(t *testing.T) {
	t.Parallel()
	runRounds(t, func(t *testing.T) *world {
		w := newFileWorld(t)
		w.crowded = true
		return w
	}, 1)
}

// A node of a cluster keeps nothing, so each start is that of a new node.
//
// Covers R1600.
func TestRowsEqualTheModelInCluster(t *testing.T) {
	t.Parallel()
	runRounds(t, newClusterWorld, 2)
}

// runRounds makes several short runs, because a loss excuses much of what follows it.
func runRounds(t *testing.T, newWorld func(*testing.T) *world, nodes int) {
	for round := range slow.Size(1, 10) {
		t.Run(fmt.Sprint(round), func(t *testing.T) {
			r := &run{world: newWorld(t), size: nodes}
			r.startAll(false)
			const steps = 30
			for step := range steps {
				r.work()
				if r.crowded && step%10 == 3 {
					r.crowd()
				}
				r.disturb(step >= steps/2)
				r.checkRows()
			}
			r.stopAll()
			t.Logf("%d starts, of which %d had lost the checkpoint; %d deletions", len(r.all), r.overtaken, len(r.deleted))
		})
	}
}

// run takes random steps in a world.
type run struct {
	*world
	size      int // the number of nodes
	backup    *backup
	savedAt   int // the filler when the checkpoint was last known to be current
	overtaken int
}

// work lets some agents publish. Names are few, so deleted sessions begin again, and most
// have a paired OpenTelemetry session.
func (r *run) work() {
	for range 1 + r.random.IntN(6) {
		session := fmt.Sprintf(pick(r.random, []string{"s%d", "s%d", "s%d.2", "s%d.otel"}), r.random.IntN(5))
		a := r.agent(pick(r.random, fleets), session)
		count := r.random.IntN(5)
		if a.count() == 0 {
			count++
		}
		r.advance(a, count, r.random.IntN(3) == 0)
	}
}

// disturb takes one step. Only with losses may it damage or restore the file.
func (r *run) disturb(losses bool) {
	isFile := r.dir != ""
	switch choice := r.random.IntN(14); {
	case choice < 3:
		r.fill(fillerBytes * (1 + r.random.IntN(48)))
	case choice < 5:
		r.deleteOne()
	case isFile && (choice == 5 || choice < 8 && r.backup == nil):
		// A changed summary that no relay has read yet would fail the backup (R3010).
		if r.count("SELECT count(*) FROM checkpoint WHERE size <> length(data)") == 0 {
			r.backup = r.backUp()
		}
	case isFile && choice < 8 && losses:
		r.stopAll()
		r.restore(r.backup)
		r.startAll(true) // the backup may have been taken between a trim and its checkpoint
	case isFile && choice < 10 && losses:
		r.stopAll()
		r.damage(pick(r.random, damages))
		r.startAll(true)
	case choice == 10:
		r.restart(slices.Clone(r.nodes), pick(r.random, []func(*node){r.stop, r.kill}))
	case choice == 11:
		r.restart([]*node{r.anyNode()}, r.stop)
	default:
		r.fill(fillerBytes * r.random.IntN(8)) // a checkpoint may be half written
		r.restart([]*node{r.anyNode()}, r.kill)
	}
}

func (r *run) deleteOne() {
	n, logged := r.anyNode(), r.erasures()
	r.delete(n, pick(r.random, r.agents))
	if r.random.IntN(3) == 0 {
		r.kill(n)
		r.startAll(false)
	} else if r.dir != "" {
		poll.Until(r.t, "a logged erasure", func() bool { return r.erasures() > logged })
	}
	if r.dir != "" {
		r.checkErased()
	}
}

func (r *run) restart(nodes []*node, end func(*node)) {
	before := r.replays(nodes[0])
	for _, n := range nodes {
		end(n)
	}
	knewAll := r.dir != "" || !r.hasLost // a cluster's node that knows less does not save for another
	if nodes[0].ExitCode() == 0 && len(r.nodes) == 0 && knewAll {
		r.savedAt = r.filled
	}
	r.startAll(false)
	r.checkReplays(r.nodes[len(r.nodes)-1], before)
}

func (r *run) stopAll() {
	for len(r.nodes) > 0 {
		r.stop(r.nodes[0])
	}
	r.savedAt = r.filled
}

// startAll starts the missing nodes. Unless the checkpoint may be bad, a node has to use
// it if the log cannot have overtaken it.
func (r *run) startAll(mayBeBad bool) {
	if mayBeBad {
		r.savedAt = 0
	}
	ranOn := len(r.nodes) > 0
	for len(r.nodes) < r.size {
		n := r.start(current)
		if !n.readWholeLog() || !r.mayBeTrimmed(0) {
			continue
		}
		if r.dir == "" && ranOn { // a reset would fail the next requests (R2612)
			n.awaitReload()
		}
		if r.filled-r.savedAt <= logBytes/4 { // a chain may begin half a stream earlier (R1623)
			r.t.Fatalf("%s has not used the checkpoint", n.Addr)
		}
		if !mayBeBad {
			r.overtaken++
		}
		r.savedAt = 0
		r.loseCheckpoint()
	}
}
