package statefaults

import (
	"slices"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/poll"
)

// The tests in this file take fixed steps, and allow no loss where a random run must.

// Covers R1600 and R1604.
func TestRowsOutliveTheLog(t *testing.T) {
	t.Parallel()
	checkRowsOutliveTheLog(newFileWorld(t))
}

// Covers R1600.
func TestRowsOutliveTheLogInCluster(t *testing.T) {
	t.Parallel()
	checkRowsOutliveTheLog(newClusterWorld(t))
}

func checkRowsOutliveTheLog(w *world) {
	n := w.start(current)
	asker, exporter := w.waiting("asker"), w.agent(fleets[0], "exporter.otel")
	w.advance(exporter, 3, false)
	for _, step := range []struct {
		filler int
		end    func(*node)
	}{{2 * logBytes, w.stop}, {logBytes / 4, w.kill}, {2 * logBytes, w.stop}} {
		w.fill(step.filler)
		step.end(n)
		n = w.start(current)
		held := n.replay(asker.fleet, "&cursor=start", "").events[asker.session]
		if len(held) > 0 && step.filler > logBytes {
			w.t.Fatal("the log is not trimmed")
		}
		w.checkRows()
		w.publish(asker, 0) // neither a resend nor a retry counts again
		w.publish(exporter, 0)
		w.checkRows()
	}
}

// Covers R1601.
func TestARunningRelayKeepsItsCheckpointInTheLog(t *testing.T) {
	t.Parallel()
	w := newFileWorld(t)
	n := w.start(current)
	w.waiting("asker")
	w.fill(2 * logBytes)
	poll.Until(t, "a mark that the log continues", func() bool {
		return w.count("SELECT count(*) FROM checkpoint, totals WHERE kind = 1 AND batch > (trimmed + last) / 2") == 1
	})
	w.kill(n)
	w.start(current)
	w.checkRows()
}

// Covers R1605.
func TestDamageCostsNothingWhileTheLogIsWhole(t *testing.T) {
	t.Parallel()
	w := newFileWorld(t)
	n := w.start(current)
	for _, d := range damages {
		w.waiting(letters(w.random, 8))
		w.stop(n)
		w.damage(d)
		n = w.start(current)
		w.checkRows()
		if !n.readWholeLog() {
			t.Errorf("no warning after %s", d.name)
		}
	}
}

// Covers R1607.
func TestALossShowsUntilTheAgentResends(t *testing.T) {
	t.Parallel()
	for _, d := range damages {
		t.Run(d.name, func(t *testing.T) {
			w := newFileWorld(t)
			n := w.start(current)
			a := w.waiting("asker")
			w.fill(2 * logBytes)
			w.advance(a, 1, false)
			w.stop(n)
			w.damage(d)
			checkLossAndResend(w, a)
		})
	}
	t.Run("a restore", func(t *testing.T) {
		w := newFileWorld(t)
		n := w.start(current)
		a := w.waiting("asker")
		b := w.backUp()
		w.advance(a, 1, false)
		w.stop(n)
		w.restore(b)
		checkLossAndResend(w, a)
	})
}

func checkLossAndResend(w *world, a *agent) {
	n := w.start(current)
	for range 2 { // the mark is itself in the next checkpoint
		if rows := n.listed(a.fleet); !slices.ContainsFunc(rows, func(r row) bool { return r.Incomplete }) {
			w.t.Fatalf("no row is incomplete: %+v", rows)
		}
		w.checkRows()
		w.stop(n)
		n = w.start(current)
	}
	a.ask("")
	w.publish(a, 0)
	a.exposed = false
	w.waiting("later")
	w.checkRows()
}

// Covers R1606.
func TestDeletionErasesTheOnlyCopy(t *testing.T) {
	t.Parallel()
	w := newFileWorld(t)
	a := w.onlyInCheckpoint()
	n := w.start(current)
	w.delete(n, a)
	n.awaitLine("erased deleted sessions", 1)
	w.checkErased()
	w.kill(n)
	w.start(current)
	w.checkRows()
}

// Covers R852 and R1606.
func TestDeletionErasesARestoredFile(t *testing.T) {
	t.Parallel()
	w := newFileWorld(t)
	n := w.start(current)
	for range 20 { // more than one page of the file holds
		w.waiting(letters(w.random, 8))
	}
	w.stop(n)
	w.restore(w.backUp())
	n = w.start(current)
	for len(w.agents) > 0 {
		w.delete(n, w.agents[0])
	}
	w.checkErased()
}

// onlyInCheckpoint leaves a file whose log has lost two sessions, and returns one of them.
func (w *world) onlyInCheckpoint() *agent {
	n := w.start(current)
	a := w.waiting("secret")
	w.waiting("kept")
	w.fillAs(fleets[:1], 2*logBytes) // without holes, so that 1.0.0 can open the file
	w.stop(n)
	if !w.stores(a) {
		w.t.Fatal("the session's text cannot be found in the checkpoint")
	}
	return a
}
