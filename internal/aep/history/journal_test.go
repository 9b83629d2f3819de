package history_test

import (
	"cmp"
	"context"
	"errors"
	"io"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/history/historytest"
)

// Covers R802.
func TestWaitingRequestsShareABatch(t *testing.T) {
	simulate(t, func(t *testing.T, log *historytest.Memory) {
		n, release := start(t, log), log.Hold()
		word := strings.Repeat("x", 41<<10) + " "
		for _, words := range []int{1, 1, 1, 1, 2, 4, 1} {
			n.submit(strings.Repeat(word, words))
		}
		release()
		synctest.Wait()
		var got []int
		for _, parts := range log.Batches() {
			got = append(got, parts[0].UnpackedBytes/len(word))
		}
		if want := []int{1, 3, 2, 4, 1}; !slices.Equal(got, want) {
			t.Errorf("events per batch: %v, want %v", got, want)
		}
	})
}

// Covers R802.
func TestEnqueuedRecordsShareABatch(t *testing.T) {
	simulate(t, func(t *testing.T, log *historytest.Memory) {
		n := start(t, log)
		for _, word := range []string{"one", "two"} {
			synctest.Wait()
			n.call(func(done func(error)) error { return n.Enqueue(history.Origin{}, records(word), done) })
		}
		n.Flush()
		n.saw("[ ] one two")
		if got := len(log.Batches()); got != 1 {
			t.Errorf("%d batches, want 1", got)
		}
	})
}

// Covers R803.
func TestAnswersWaitForTheSink(t *testing.T) {
	simulate(t, func(t *testing.T, log *historytest.Memory) {
		a, b, release := start(t, log), start(t, log), log.Lag()
		request, barrier := a.submit("one"), b.call(b.Barrier)
		request.is(errWaiting)
		barrier.is(errWaiting)
		release()
		request.is(nil)
		barrier.is(nil)
		b.saw("[ ] one")
	})
}

// Covers R805.
func TestTransientRecordsKeepTheirOrderOffDisk(t *testing.T) {
	simulate(t, func(t *testing.T, log *historytest.Memory) {
		n, release := start(t, log), log.Hold()
		n.submit("a ~b c")
		n.submit("~d")
		n.saw("[ ]")
		release()
		n.saw("[ ] a ~b c ~d")
		stored := log.Batches()
		if got, _ := history.Unpack(stored[0][0].Data); len(stored) != 1 || len(stored[0]) != 1 || len(got) != 2 {
			t.Errorf("the log holds %v", stored)
		}
	})
}

// Covers R804, R805.
func TestTransientRecordsAreSharedButNotRecovered(t *testing.T) {
	simulate(t, func(t *testing.T, log *historytest.Memory) {
		log.CarriesTransient = true
		a, b := start(t, log), start(t, log)
		a.submit("a ~b c ~d").is(nil)
		b.saw("[ ] a ~b c ~d")
		start(t, log).saw("[ a c ]")
	})
}

// Covers R812.
func TestUnknownOutcomeIsStoredOnce(t *testing.T) {
	simulate(t, func(t *testing.T, log *historytest.Memory) {
		n, release := start(t, log), log.Lag()
		log.Fail(io.EOF, false)
		log.Fail(io.EOF, true)
		request := n.submit("a")
		request.is(errWaiting)
		release()
		request.is(nil)
		log.Fail(history.ErrRejected, false)
		n.submit("b").is(history.ErrRejected)
		n.submit("c").is(nil)
		n.saw("[ ] a c")
	})
}

// Covers R807.
func TestRequestsTimeOutButSocketsWait(t *testing.T) {
	simulate(t, func(t *testing.T, log *historytest.Memory) {
		n, release := start(t, log), log.Hold()
		first := n.submit("in-flight")
		socket := n.call(func(done func(error)) error {
			defer n.Flush()
			return n.Enqueue(history.Origin{}, records("socket"), done)
		})
		time.Sleep(5 * time.Second)
		second := n.submit("queued")
		time.Sleep(5500 * time.Millisecond)
		first.is(errWaiting)
		first.is(history.ErrTimeout)
		second.is(errWaiting)
		time.Sleep(4 * time.Second)
		second.is(history.ErrTimeout)
		release()
		socket.is(nil)
		n.saw("[ ] in-flight socket")
		if stats := n.Stats(); stats.WaitingBytes != 0 || stats.Timeouts != 2 {
			t.Errorf("stats %+v", stats)
		}
	})
}

// Covers R803, R807.
func TestBarrierTimesOut(t *testing.T) {
	simulate(t, func(t *testing.T, log *historytest.Memory) {
		n, release := start(t, log), log.Lag()
		n.submit("a")
		barrier := n.call(n.Barrier)
		time.Sleep(history.DefaultWait)
		barrier.is(history.ErrTimeout)
		release()
		n.call(n.Barrier).is(nil)
	})
}

// Covers R807.
func TestOneFleetGetsHalfOfTheBudget(t *testing.T) {
	simulate(t, func(t *testing.T, log *historytest.Memory) {
		n, release := start(t, log), log.Hold()
		for range 4 {
			n.submit(strings.Repeat("x", 128<<10)).is(errWaiting)
		}
		n.submit("more").is(history.ErrFull)
		if err := n.Enqueue(history.Origin{}, records("more"), nil); !errors.Is(err, history.ErrFull) || !n.HasRoom("other") {
			t.Errorf("Enqueue = %v; room for another fleet: %v", err, n.HasRoom("other"))
		}
		release()
		time.Sleep(time.Second)
		n.submit("more").is(nil)
	})
}

// Covers R813.
func TestLostEventsCauseARecovery(t *testing.T) {
	simulate(t, func(t *testing.T, log *historytest.Memory) {
		a, b := start(t, log), start(t, log)
		a.submit("old").is(nil)
		release := log.Lag()
		trimmed := b.submit("trimmed")
		log.Trim()
		kept := a.submit("kept")
		release()
		trimmed.is(nil)
		kept.is(nil)
		a.saw("[ ] old [ kept ]")
		b.saw("[ ] old [ kept ]")
	})
}

// Covers R815.
func TestBatchesInFlightReachTheNewLog(t *testing.T) {
	simulate(t, func(t *testing.T, log *historytest.Memory) {
		a, b := start(t, log), start(t, log)
		a.submit("old").is(nil)
		boot, release := a.State().Boot, log.Lag()
		before := a.submit("before")
		log.Replace()
		after, barrier := b.submit("after"), b.call(b.Barrier)
		after.is(errWaiting)
		barrier.is(errWaiting)
		release()
		before.is(nil)
		after.is(nil)
		barrier.is(nil)
		a.saw("[ ] old [ after ] before")
		if a.State().Boot == boot {
			t.Error("the boot id did not change")
		}
	})
}

// Covers R810.
func TestUnknownVersionStopsTheJournal(t *testing.T) {
	simulate(t, func(t *testing.T, log *historytest.Memory) {
		n, release := start(t, log), log.Lag()
		_, _ = log.Append(t.Context(), "newer", []history.Group{{Data: []byte{3}}})
		request := n.submit("a")
		release()
		request.is(history.ErrClosed)
		<-n.Done()
		for _, err := range []error{n.Err(), history.New(history.Config{Log: log}).Start(t.Context(), n)} {
			if !errors.Is(err, history.ErrVersion) || !strings.Contains(err.Error(), "version 3, but this program reads version 2") {
				t.Errorf("error %v", err)
			}
		}
	})
}

func TestDamagedBatchIsSkippedAndCounted(t *testing.T) {
	simulate(t, func(t *testing.T, log *historytest.Memory) {
		_, _ = log.Append(t.Context(), "damaged", []history.Group{{Data: []byte{history.Version}}})
		n := start(t, log)
		n.submit("a").is(nil)
		n.saw("[ ? ] a")
		if got := n.Stats().Damaged; got != 1 {
			t.Errorf("%d damaged batches, want 1", got)
		}
	})
}

func TestCloseFlushesUntilItsDeadline(t *testing.T) {
	simulate(t, func(t *testing.T, log *historytest.Memory) {
		a, b := start(t, log), start(t, log)
		time.AfterFunc(5*time.Second, log.Hold())
		a.submit("one")
		flushed, dropped := a.submit("two"), b.submit("three")
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if early, patient := b.Close(ctx), a.Close(t.Context()); early == nil || patient != nil || a.Err() != nil {
			t.Errorf("Close = %v and %v; Err = %v", early, patient, a.Err())
		}
		flushed.is(nil)
		dropped.is(history.ErrClosed)
		a.submit("late").is(history.ErrClosed)
		start(t, log).saw("[ one two ]")
	})
}

// Covers R804.
func TestReadErrorsAreRetried(t *testing.T) {
	simulate(t, func(t *testing.T, log *historytest.Memory) {
		n := start(t, flakyLog{log})
		n.submit("a").is(nil)
		n.submit("b").is(nil)
		n.saw("[ ] a b")
		start(t, flakyLog{log}).saw("[ a b ]")
		if err := history.New(history.Config{Log: deadLog{log, io.EOF}}).Start(t.Context(), n); !errors.Is(err, io.EOF) {
			t.Errorf("Start on an unreadable log = %v", err)
		}
	})
}

// flakyLog fails after each batch that it delivers.
type flakyLog struct{ history.Log }

func (l flakyLog) Follow(ctx context.Context, from uint64, deliver func(uint64, [][]byte) error) error {
	return l.Log.Follow(ctx, from, func(n uint64, parts [][]byte) error { return cmp.Or(deliver(n, parts), io.EOF) })
}

func TestDamagedStorageStopsTheJournal(t *testing.T) {
	simulate(t, func(t *testing.T, log *historytest.Memory) {
		start(t, log).submit("a").is(nil)
		began := time.Now()
		err := history.New(history.Config{Log: deadLog{log, history.ErrDamaged}}).Start(t.Context(), discard{})
		if !errors.Is(err, history.ErrDamaged) || time.Since(began) > 0 {
			t.Errorf("Start = %v after %s", err, time.Since(began))
		}
	})
}

type deadLog struct {
	history.Log
	err error
}

func (l deadLog) Follow(context.Context, uint64, func(uint64, [][]byte) error) error { return l.err }

// trimmingLog is trimmed between State and Follow.
type trimmingLog struct{ *historytest.Memory }

func (l trimmingLog) State(ctx context.Context) (history.State, error) {
	defer l.Trim()
	return l.Memory.State(ctx)
}

// Covers R817. Only Reset tells the sink that the log is trimmed.
func TestFirstTrimRestartsARecovery(t *testing.T) {
	simulate(t, func(t *testing.T, log *historytest.Memory) {
		start(t, log).submit("a").is(nil)
		start(t, trimmingLog{log}).saw("[ [ ]")
	})
}
