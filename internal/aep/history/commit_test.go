package history_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/history/historytest"
)

// diskNode is a journal on a disk that syncs in 10 ms. Its sink notes the name of each record,
// which is its text up to the first dot.
type diskNode struct {
	*node
	disk    *historytest.Disk
	apply   time.Duration // for each batch
	reports []history.CommitReport
}

// onDisk runs a test with a live window of 8 MiB, so that a commit has up to 1 MiB.
func onDisk(t *testing.T, test func(*testing.T, *diskNode)) {
	synctest.Test(t, func(t *testing.T) {
		n := &diskNode{disk: historytest.NewDisk(10*time.Millisecond, 0)}
		n.node = &node{Journal: history.New(history.Config{Log: n.disk, LiveEvents: 1 << 16, LiveBytes: 8 << 20}), t: t}
		if err := n.Start(t.Context(), n); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = n.Close(t.Context()) })
		synctest.Wait()
		n.seen = nil
		test(t, n)
	})
}

func (n *diskNode) Apply(_ context.Context, records []history.Record) {
	time.Sleep(n.apply)
	for _, r := range records {
		name, _, _ := strings.Cut(string(r.Text), ".")
		n.note(name)
	}
}

func (n *diskNode) Committed(report history.CommitReport) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.reports = append(n.reports, report)
}

// event is a record for diskNode.enqueue. A name that ends with "?" is a question, one that
// begins with "~" is transient, and "-" deletes.
type event struct {
	fleet, sender, session, name string
	kib                          int
}

func (n *diskNode) enqueue(e event) outcome {
	r := history.Record{Fleet: e.fleet, Session: e.session, Text: []byte(e.name + strings.Repeat(".", e.kib<<10))}
	switch e.name[0] {
	case '~':
		r.Kind = history.KindTransient
	case '-':
		r.Kind = history.KindDelete
	}
	from := history.Origin{Sender: e.sender, Awaited: strings.HasSuffix(e.name, "?")}
	return n.call(func(done func(error)) error { return n.Enqueue(from, []history.Record{r}, done) })
}

// commits stores the events, which are all waiting at first. It returns their names, with a
// comma after each batch and a semicolon after each commit.
func (n *diskNode) commits(events ...event) string {
	for _, e := range events {
		n.enqueue(e)
	}
	n.Flush()
	time.Sleep(time.Second)
	var commits []string
	for _, commit := range n.disk.Commits() {
		var batches []string
		for _, b := range commit {
			records, _ := history.Unpack(b.Parts[0].Data)
			var names []string
			for _, r := range records {
				name, _, _ := strings.Cut(string(r.Text), ".")
				names = append(names, name)
			}
			batches = append(batches, strings.Join(names, " "))
		}
		commits = append(commits, strings.Join(batches, ", "))
	}
	return strings.Join(commits, "; ")
}

// backlog returns events of 150 KiB from one sender of the fleet "busy". Six fit in a commit.
func backlog(sender string, count int) (events []event) {
	for i := range count {
		events = append(events, event{"busy", sender, sender, fmt.Sprint(sender, i), 150})
	}
	return events
}

// Covers R802, R1805, R1810.
func TestWhatACommitHolds(t *testing.T) {
	f := func(name, want string, events ...[]event) {
		t.Run(name, func(t *testing.T) {
			onDisk(t, func(t *testing.T, n *diskNode) {
				if got := n.commits(slices.Concat(events...)...); got != want {
					t.Errorf("the commits are\n%s, want\n%s", got, want)
				}
			})
		})
	}
	f("several batches, up to an eighth of the live window", "a0, a1, a2, a3, a4, a5; a6, a7", backlog("a", 8))
	f("the fleet with least goes first", "q, a0, a1", backlog("a", 2), []event{{"quiet", "q", "q", "q", 0}})
	f("another fleet's question passes a backlog", "q0 q1?, a0, a1, a2, a3, a4, a5; a6, a7",
		backlog("a", 8), []event{{"quiet", "q", "x", "q0", 0}, {"quiet", "q", "y", "q1?", 0}})
	f("a question passes its own fleet's backlog", "q? a0, a1, a2, a3, a4, a5; a6, a7",
		backlog("a", 8), []event{{"busy", "q", "q", "q?", 0}})
	f("of equal questions, that of the fleet which has waited longer goes first", "p?, q?, a0, a1, a2, a3, a4, a5; x, a6, a7",
		backlog("a", 8), []event{{"p", "x", "x", "x", 0}, {"q", "q", "q", "q?", 0}, {"p", "p", "p", "p?", 0}})
	f("a question stays behind its connection", "a0, a1, a2, a3, a4, a5; a6, a7 q?",
		backlog("a", 8), []event{{"busy", "a", "q", "q?", 0}})
	f("a question stays behind its session", "a0, a1, a2, a3, a4, a5; a6, a7 q?",
		backlog("a", 8), []event{{"busy", "q", "a", "q?", 0}})
	f("a marker has its own commit, and nothing passes it", "a0, a1; -; q?",
		backlog("a", 2), []event{{"busy", "d", "x", "-", 0}, {"busy", "q", "q", "q?", 0}})
	f("a large request is not starved by questions", "large; q?",
		[]event{{"busy", "a", "a", "large", 1100}, {"quiet", "q", "q", "q?", 0}})
}

// Covers R1805.
func TestOnlySomeOfAFleetsQuestionsPass(t *testing.T) {
	onDisk(t, func(t *testing.T, n *diskNode) {
		events := backlog("a", 8)
		for i := range 40 {
			events = append(events, event{"loop", fmt.Sprint(i), fmt.Sprint(i), "loop?", 0})
		}
		first, _, _ := strings.Cut(n.commits(append(events, event{"quiet", "q", "q", "q?", 0})...), ";")
		if got := strings.Count(first, "loop?"); got != 16 || !strings.Contains(first, "q?") {
			t.Errorf("the first commit is %s", first)
		}
	})
}

// Covers R805.
func TestTransientRecordsKeepTheirPlaceInALargeCommit(t *testing.T) {
	onDisk(t, func(t *testing.T, n *diskNode) {
		n.commits(event{"f", "a", "a", "one", 150}, event{"f", "a", "a", "~beat", 170}, event{"f", "a", "a", "two", 150})
		n.saw("one ~beat two")
	})
}

// Covers R802, R803.
func TestACommitIsWrittenWhileTheLastIsApplied(t *testing.T) {
	onDisk(t, func(t *testing.T, n *diskNode) {
		n.apply = 100 * time.Millisecond
		var outcomes []outcome
		for _, name := range []string{"one", "two", "three"} {
			outcomes = append(outcomes, n.enqueue(event{"f", "a", "a", name, 0}))
			n.Flush()
			time.Sleep(20 * time.Millisecond)
		}
		if got := len(n.disk.Commits()); got != 2 || len(outcomes[0].result) != 0 {
			t.Errorf("%d commits are stored while the first is applied, and %d submitters are told", got, len(outcomes[0].result))
		}
		if err := n.Close(t.Context()); err != nil {
			t.Error(err)
		}
		for _, o := range outcomes {
			o.is(nil)
		}
		n.saw("one two three")
	})
}

func TestAReportSeparatesWaitFromWork(t *testing.T) {
	onDisk(t, func(t *testing.T, n *diskNode) {
		n.apply = 2 * time.Millisecond
		n.disk.SetSpeed(10*time.Millisecond, time.Millisecond)
		n.commits(append(backlog("a", 3), event{"quiet", "q", "q", "q", 0})...)
		n.mu.Lock()
		defer n.mu.Unlock()
		r := n.reports[0]
		if r.Wait != 10*time.Millisecond || r.Work != 12*time.Millisecond || r.FleetRecords != 3 || r.Fullness < 0.43 || r.Fullness > 0.45 {
			t.Errorf("the report is %+v", r)
		}
	})
}

// Covers R862.
func TestARejectedLargeCommitIsMadeAgainInSmallOnes(t *testing.T) {
	onDisk(t, func(t *testing.T, n *diskNode) {
		n.disk.Fail(history.ErrRejected, false)
		if got := n.commits(backlog("a", 3)...); got != "a0; a1; a2" {
			t.Errorf("the commits are %s", got)
		}
		n.saw("a0 a1 a2")
	})
}

// Covers R802, R1805. Whatever passes, each sender's and each session's events keep their order,
// also through failed appends.
func TestSendersAndSessionsKeepTheirOrder(t *testing.T) {
	for seed := range uint64(20) {
		onDisk(t, func(t *testing.T, n *diskNode) {
			rnd := rand.New(rand.NewPCG(seed, 0))
			n.apply = time.Duration(rnd.IntN(4)) * time.Millisecond
			var events []event
			var mu sync.Mutex
			var told []string
			for i := range 150 {
				fleet := fmt.Sprint("f", rnd.IntN(3))
				e := event{fleet, fmt.Sprint(fleet, rnd.IntN(8)), fmt.Sprint(fleet, rnd.IntN(12)), fmt.Sprint(i), rnd.IntN(100)}
				r := history.Record{Fleet: fleet, Session: e.session, Text: []byte(e.name + strings.Repeat(".", e.kib<<10))}
				if rnd.IntN(6) == 0 {
					r.Kind = history.KindTransient
				}
				events = append(events, e)
				_ = n.Enqueue(history.Origin{Sender: e.sender, Awaited: rnd.IntN(8) == 0}, []history.Record{r}, func(err error) {
					mu.Lock()
					defer mu.Unlock()
					if err == nil {
						told = append(told, e.name)
					}
				})
				n.Flush()
				switch rnd.IntN(40) {
				case 0, 1:
					time.Sleep(15 * time.Millisecond)
				case 2:
					n.disk.Fail(context.DeadlineExceeded, rnd.IntN(2) == 0)
				}
			}
			if err := n.Close(t.Context()); err != nil {
				t.Fatal(err)
			}
			for what, order := range map[string][]string{"applied": n.seen, "told": told} {
				if len(order) != len(events) {
					t.Fatalf("seed %d: %d of %d are %s", seed, len(order), len(events), what)
				}
				latest := map[string]int{}
				for _, e := range events {
					place := slices.Index(order, e.name)
					keys := []string{"sender " + e.sender, "session " + e.session}
					for _, key := range keys {
						if place < latest[key] {
							t.Fatalf("seed %d: event %s of %s is %s too early", seed, e.name, key, what)
						}
						latest[key] = place
					}
				}
			}
		})
	}
}

// Covers R1805.
func TestAQuestionJoinsALargeRequestBeyondTheWantedSize(t *testing.T) {
	onDisk(t, func(t *testing.T, n *diskNode) {
		n.LimitCommits(0)
		got := n.commits(event{"busy", "a", "a", "a0", 300}, event{"busy", "a", "a", "a1", 300}, event{"quiet", "q", "q", "q?", 0})
		if want := "q?, a0; a1"; got != want {
			t.Errorf("the commits are %s, want %s", got, want)
		}
	})
}

// perBatchLog is a NATS server that is 2 ms away, and takes 3 ms to sync each batch.
type perBatchLog struct{ history.Log }

func (perBatchLog) CommitBytes() int64 { return 1 << 30 }

func (l perBatchLog) AppendEach(ctx context.Context, batches []history.NewBatch) (last uint64, err error) {
	time.Sleep(time.Duration(2+3*len(batches)) * time.Millisecond)
	return fileShape{Log: l.Log}.AppendEach(ctx, batches)
}

func TestTheWaitOfALogThatSyncsEachBatchDoesNotGrowWithTheCommit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cfg := history.Config{Log: perBatchLog{historytest.NewMemory()}, LiveEvents: 1 << 16, LiveBytes: 8 << 20}
		n := &diskNode{node: &node{Journal: history.New(cfg), t: t}}
		if err := n.Start(t.Context(), n); err != nil {
			t.Fatal(err)
		}
		n.submit("small").is(nil)
		for _, e := range backlog("a", 120) {
			n.enqueue(e)
		}
		if err := n.Close(t.Context()); err != nil {
			t.Fatal(err)
		}
		large, longest := 0, 0
		for _, r := range n.reports {
			if r.Wait != 5*time.Millisecond || r.LogWork != time.Duration(r.FleetRecords-1)*3*time.Millisecond {
				t.Errorf("a report is %+v", r)
			}
			large++
			if r.FleetRecords == 1 {
				large = 0
			}
			longest = max(longest, large)
		}
		if longest != 16 {
			t.Errorf("up to %d large commits follow each other", longest)
		}
	})
}

// Covers R802.
func TestACommitThatMayBeStoredIsNotMadeAgain(t *testing.T) {
	onDisk(t, func(t *testing.T, n *diskNode) {
		n.disk.Fail(context.DeadlineExceeded, true)
		n.disk.Fail(history.ErrRejected, false)
		n.commits(backlog("a", 3)...)
		n.saw("a0")
	})
}
