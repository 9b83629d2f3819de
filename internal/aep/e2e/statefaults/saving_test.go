package statefaults

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/testrig/poll"
)

func (n *node) metric(name string) float64 {
	value, err := n.Metric(name)
	must(n.t, err)
	return value
}

func (n *node) awaitOvertaken(want float64) {
	n.t.Helper()
	poll.Until(n.t, fmt.Sprint("sluice_checkpoint_overtaken is ", want), func() bool { return n.metric("sluice_checkpoint_overtaken") == want })
}

// awaitReload waits until a node that has started without a checkpoint has loaded another's,
// or for as long as that can take if the other knows more.
func (n *node) awaitReload() {
	poll.Within(30*time.Second, func() bool { return n.metric("sluice_history_resets_total") > 0 && n.metric("sluice_ready") == 1 })
}

// Covers R2600. One request is larger than the log, so it leaves no time for an early save.
func TestASuddenTrimDoesNotPassTheCheckpoint(t *testing.T) {
	t.Parallel()
	for _, relays := range []int{1, 2} {
		w := newFileWorld(t)
		for range relays {
			w.start(current)
		}
		a := w.waiting("asker")
		w.catchUp()
		var texts []string
		for seq := range 2 * logBytes / fillerBytes {
			texts = append(texts, w.filler(uint64(seq)))
		}
		w.anyNode().do(a.fleet, "POST", "/events", "application/x-ndjson", strings.Join(texts, "\n"))
		for len(w.nodes) > 0 {
			w.kill(w.nodes[0])
		}
		n := w.start(current)
		if held := n.replay(a.fleet, "&cursor=start", "").events[a.session]; len(held) > 0 {
			t.Fatal("the log is not trimmed")
		}
		rows := n.listed(a.fleet)
		if len(rows) != 1 || rows[0].State != "waiting" {
			t.Errorf("with %d relays, the rows are %+v", relays, rows)
		}
		w.checkTotals(n, a.fleet)
	}
}

// Covers R2603 and R2604.
func TestAFailingSaveIsReportedAndItsLossIsMarked(t *testing.T) {
	t.Parallel()
	w := newFileWorld(t)
	n := w.start(current)
	saved := w.waiting("saved")
	began := n.totals(saved.fleet).CompleteSince
	w.stop(n)
	const breakSaves = "CREATE TRIGGER broken BEFORE INSERT ON checkpoint BEGIN SELECT RAISE(ABORT, 'broken'); END"
	w.withFile(script(breakSaves))

	n = w.start(current)
	w.waiting("lost")
	w.fillAs(fleets[:1], 2*logBytes)
	n.awaitOvertaken(1)
	if n.metric("sluice_checkpoint_failures_total") == 0 || n.metric("sluice_checkpoint_saves_total") != 0 {
		t.Error("the failures are not counted as such")
	}
	if bytes := w.count("SELECT bytes FROM totals"); bytes > logBytes {
		t.Errorf("the log has %d bytes", bytes)
	}
	w.checkRows()
	w.stop(n)

	n = w.start(current)
	if rows := n.listed(saved.fleet); len(rows) == 0 || slices.ContainsFunc(rows, func(r row) bool { return !r.Incomplete }) {
		t.Errorf("the rows are %+v", rows)
	}
	if got := n.totals(saved.fleet); got.Total.Input != 1000 || !got.CompleteSince.After(began) {
		t.Errorf("the totals are %+v, and were complete since %v", got, began)
	}
	n.awaitOvertaken(1)
	w.withFile(script("DROP TRIGGER broken"))
	n.awaitOvertaken(0)
}

// Covers R2610 and R2612. Either the second node saves in time, or the new one loads its chain later.
func TestQuestionsOutlastABurstWithoutTheSavingNode(t *testing.T) {
	t.Parallel()
	w := newClusterWorld(t)
	writer := w.start(current)
	w.waiting("asker")
	poll.Until(t, "the first save", func() bool { return writer.metric("sluice_checkpoint_saves_total") > 0 })
	second := w.start(current)
	w.kill(writer)
	w.fill(2 * logBytes)
	if n := w.start(current); n.readWholeLog() {
		n.awaitReload()
	}
	w.stop(second)
	w.checkRows()
}
