package keptfaults

import (
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/testrig/slow"
)

// together calls do for each number below count, from several goroutines.
func together(count, goroutines int, do func(i int)) {
	var next atomic.Int64
	var all sync.WaitGroup
	for range goroutines {
		all.Go(func() {
			for i := int(next.Add(1)) - 1; i < count; i = int(next.Add(1)) - 1 {
				do(i)
			}
		})
	}
	all.Wait()
}

func crowdKey(i int) string { return fmt.Sprint("crowd-", i) }

// crowd opens questions as large as a mail or a diff. Thousands of them exceed the
// memory for summaries.
func (n *node) crowd(count int, timeout time.Duration) {
	together(count, 16, func(i int) {
		c := newCall(crowdKey(i))
		c.prompt = c.key + strings.Repeat("x", 14_000)
		c.timeout = timeout
		if r, err := c.ask(n.tb.Context(), n.itself); err != nil || r.State != "open" {
			n.tb.Errorf("%s gets %q, %v", c.key, r, err)
		}
	})
}

func TestCrowdEvictsNoQuestionOfACluster(t *testing.T) {
	slow.Only(t)
	w := newClusterWorld(t, 1)
	a := w.join(current)
	b := w.join(current)
	j := w.startJournal()
	waiting := j.answered(a, "waiting", "allow")
	open := newCall("open")
	a.wantAsk(open, "open")
	a.crowd(2200, time.Hour)
	a.wantOneTake(waiting)
	j.decide(b, "ada", open.key, "allow")
	b.wantOneTake(open)
}

func TestClusterNodesWithUnequalMemoryAgree(t *testing.T) {
	slow.Only(t)
	w := newClusterWorld(t, 1)
	small := w.join(current, "SLUICE_MEMORY_LIMIT=256MiB")
	large := w.join(current)
	c := w.startJournal().answered(small, "order", "allow")
	large.crowd(1200, time.Hour)
	small.wantWithdraw(c, "withdrawn")
	small.wantAsk(c, "withdrawn")
	large.wantAsk(c, "withdrawn")
}

func TestEachQuestionOfACrowdTimesOut(t *testing.T) {
	slow.Only(t)
	const count = 2200
	n := newFileWorld(t).join(current)
	j := n.startJournal()
	n.crowd(count, 40*time.Second)
	for i := 0; i < count && !t.Failed(); i++ {
		j.wantStory(crowdKey(i), "timeout")
	}
}
