package keptfaults

import (
	"fmt"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/released"
)

func TestOldReleaseOnAFile(t *testing.T) {
	t.Parallel()
	upgradeAndGoBack(t, newFileWorld(t))
}

func TestOldReleaseInACluster(t *testing.T) {
	t.Parallel()
	upgradeAndGoBack(t, newClusterWorld(t, 1))
}

// stock has a question in each state that another version could damage.
type stock struct{ open, waiting, taken, denied, withdrawn call }

func (j *journal) newStock(n *node, name string) stock {
	s := stock{
		open:      newCall(name + "-open"),
		waiting:   j.answered(n, name+"-waiting", "allow"),
		taken:     j.answered(n, name+"-taken", "allow"),
		denied:    j.answered(n, name+"-denied", "deny"),
		withdrawn: j.answered(n, name+"-withdrawn", "allow"),
	}
	n.wantAsk(s.open, "open")
	n.wantOneTake(s.taken)
	n.wantWithdraw(s.withdrawn, "withdrawn")
	return s
}

// checkEnded changes no record.
func (s stock) checkEnded(n *node) {
	n.tb.Helper()
	n.wantAsk(s.taken.again(), "taken")
	n.wantAsk(s.taken, allowed)
	n.wantAsk(s.denied.again(), denied)
	n.wantAsk(s.withdrawn.again(), "withdrawn")
}

// finish takes the Allows of the live questions.
func (s stock) finish(j *journal, n *node) {
	n.tb.Helper()
	n.wantAsk(s.open, "open")
	j.decide(n, "ada", s.open.key, "allow")
	for _, c := range []call{s.open, s.waiting} {
		n.wantOneTake(c)
		j.wantStory(c.key, takenStory)
	}
}

// upgradeAndGoBack replaces two nodes one by one, forth, back and forth again. The old
// release is the last to stop, and so saves the checkpoint.
func upgradeAndGoBack(t *testing.T, w *world) {
	previous := released.Program(t, released.Previous)
	a := w.join(previous)
	b := w.join(previous)
	j := w.startJournal()

	var stocks []stock
	add := func(n *node) {
		stocks = append(stocks, j.newStock(n, fmt.Sprint("stock", len(stocks))))
		for _, s := range stocks {
			s.checkEnded(n)
		}
	}
	add(a)
	a.replace(current)
	add(a)
	add(b)
	a.replace(current)
	add(a)
	b.replace(current)
	add(b)
	a.crash()
	stocks[0].finish(j, a)

	a.replace(previous)
	add(b)
	b.replace(previous)
	stocks[1].finish(j, b)
	a.replace(previous)

	b.replace(current)
	add(b)
	stocks[2].finish(j, b)
	a.replace(current)
	b.crash()
	for _, s := range stocks[3:] {
		s.finish(j, a)
	}
	for _, s := range stocks {
		s.checkEnded(a)
		b.wantAsk(s.waiting.again(), "taken")
		b.wantAsk(s.open.again(), "taken")
	}
}
