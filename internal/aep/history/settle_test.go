package history_test

import (
	"context"
	"io"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/history/historytest"
)

// remoteLog is a cluster's log that remembers no ids. Memory's faults apply to each batch.
type remoteLog struct {
	*historytest.Memory
	isDown, interrupted atomic.Bool
}

func (l *remoteLog) Interrupted() bool { return l.interrupted.Load() }
func (l *remoteLog) PartBytes() int    { return l.MaxPartBytes }
func (*remoteLog) CommitBytes() int64  { return 1 << 30 }

func (l *remoteLog) AppendEach(ctx context.Context, batches []history.NewBatch) (uint64, error) {
	return fileShape{Log: l.Memory}.AppendEach(ctx, batches)
}

func (l *remoteLog) Settle(ctx context.Context, _ string) (history.Settlement, error) {
	if l.isDown.Load() {
		return history.Settlement{}, io.EOF
	}
	l.interrupted.Store(false)
	end, err := l.Append(ctx, time.Now().String(), nil)
	return history.Settlement{End: end}, err
}

// inOutage runs a test whose first commit fails after so many batches. The log is then down.
func inOutage(t *testing.T, stored int, test func(*diskNode, *remoteLog)) {
	synctest.Test(t, func(t *testing.T) {
		log := &remoteLog{Memory: historytest.NewMemory()}
		n := &diskNode{node: &node{Journal: history.New(history.Config{Log: log, LiveEvents: 1 << 16, LiveBytes: 8 << 20}), t: t}}
		if err := n.Start(t.Context(), n); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		for range stored {
			log.Fail(nil, true)
		}
		log.Fail(io.EOF, false)
		log.isDown.Store(true)
		test(n, log)
		if err := n.Close(t.Context()); err != nil || n.Stats().WaitingBytes != 0 {
			t.Errorf("Close = %v, with %d bytes of the budget in use", err, n.Stats().WaitingBytes)
		}
	})
}

// Covers R4401. The smaller fleet goes first, so the batches have another order than the queue.
func TestTheRestOfAHalfStoredCommitFollowsIt(t *testing.T) {
	inOutage(t, 2, func(n *diskNode, log *remoteLog) {
		var outcomes []outcome
		for _, e := range append(backlog("a", 3), event{"quiet", "q", "q", "q", 100}) {
			outcomes = append(outcomes, n.enqueue(e))
		}
		n.Flush()
		n.saw("[ ] q a0")
		outcomes = append(outcomes, n.enqueue(event{"busy", "a", "a", "a3", 0}))
		log.isDown.Store(false)
		for _, o := range outcomes {
			o.is(nil)
		}
		n.saw("[ ] q a0 a1 a2 a3")
	})
}

// Covers R815, R4401.
func TestAHalfStoredCommitReachesANewLogWhole(t *testing.T) {
	inOutage(t, 1, func(n *diskNode, log *remoteLog) {
		for _, e := range backlog("a", 2) {
			n.enqueue(e)
		}
		n.Flush()
		n.saw("[ ] a0")
		log.Replace()
		log.isDown.Store(false)
		n.saw("[ ] a0 [ ] a0 a1")
	})
}

// Covers R807, R4401.
func TestARequestThatHasTimedOutIsNotSentAgain(t *testing.T) {
	inOutage(t, 0, func(n *diskNode, log *remoteLog) {
		socket := n.enqueue(event{"f", "a", "a", "socket", 0})
		request := n.submit("request")
		time.Sleep(history.DefaultWait)
		request.is(history.ErrTimeout)
		log.isDown.Store(false)
		socket.is(nil)
		n.saw("[ ] socket")
	})
}

// Covers R862. A node whose commits keep failing must become unready.
func TestAStallLastsThroughRepeats(t *testing.T) {
	inOutage(t, 0, func(n *diskNode, log *remoteLog) {
		n.submit("a")
		time.Sleep(5 * time.Second)
		release := log.Lag()
		log.isDown.Store(false)
		time.Sleep(time.Second)
		resume := log.Hold()
		release()
		synctest.Wait()
		if got := n.Stats().StalledFor; got < 6*time.Second {
			t.Errorf("the node is stalled for %v", got)
		}
		resume()
	})
}

// namedFleet is the first fleet of a name.
type namedFleet struct {
	*node
	name string
}

func (f namedFleet) Erased() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return strings.Contains(strings.Join(f.seen, " "), "end-"+f.name)
}

// Covers R4400. The sink is still applying the marker when the writer is free again.
func TestWhatWaitsBehindAnErasureFails(t *testing.T) {
	onDisk(t, func(t *testing.T, n *diskNode) {
		n.apply = 100 * time.Millisecond
		f := func(fleet, text string, kind history.Kind) outcome {
			r := history.Record{Kind: kind, Fleet: fleet, Text: []byte(text)}
			from := history.Origin{Fleet: namedFleet{n.node, fleet}}
			return n.call(func(done func(error)) error { return n.SubmitFrom(from, []history.Record{r}, done) })
		}
		marker := f("a", "end-a", history.KindErase)
		event, other, deletion := f("a", "a1", history.KindEvent), f("b", "b1", history.KindEvent), f("a", "-", history.KindDelete)
		marker.is(nil)
		event.is(history.ErrErased)
		other.is(nil)
		deletion.is(history.ErrErased)
		n.saw("end-a b1")
	})
}

// Covers R4400. The erasure lies behind the end that the node has found after the first outage.
func TestASecondOutageWhileANodeCatchesUpCountsToo(t *testing.T) {
	inOutage(t, 0, func(n *diskNode, log *remoteLog) {
		_, _ = log.Append(t.Context(), "takes the fault", nil)
		n.apply = 100 * time.Millisecond
		log.isDown.Store(false)
		log.interrupted.Store(true)
		release := log.Lag()
		r := history.Record{Fleet: "a", Text: []byte("a1")}
		from := history.Origin{Fleet: namedFleet{n.node, "a"}}
		former := n.call(func(done func(error)) error { return n.SubmitFrom(from, []history.Record{r}, done) })
		time.Sleep(time.Second)

		log.interrupted.Store(true)
		marker := history.Pack([]history.Record{{Kind: history.KindErase, Fleet: "a", Text: []byte("end-a")}})
		_, _ = log.Append(t.Context(), "another node's", []history.Group{marker})
		release()
		former.is(history.ErrErased)
		n.saw("[ ] end-a")
	})
}

// Covers R4400.
func TestAnErasureThatHasWaitedSparesTheNextOwner(t *testing.T) {
	inOutage(t, 0, func(n *diskNode, log *remoteLog) {
		erased := make(chan error, 1)
		go func() { erased <- n.Erase("a") }()
		time.Sleep(time.Second)
		marker := history.Pack([]history.Record{{Kind: history.KindErase, Fleet: "a", Text: []byte("end")}})
		_, _ = log.Append(t.Context(), "another node's", []history.Group{marker})
		log.isDown.Store(false)
		if err := <-erased; err != nil {
			t.Error(err)
		}
		n.saw("[ ] end")
	})
}
