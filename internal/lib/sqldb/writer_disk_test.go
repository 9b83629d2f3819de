package sqldb

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// slowDisk is a diary whose requests and commits take simulated time. A request
// takes a millisecond and writes 50 pages.
type slowDisk struct {
	*diary
	sync time.Duration
}

func (s slowDisk) Begin() error {
	s.pages = 0
	return s.diary.Begin()
}

func (s slowDisk) Apply(r string) Outcome {
	time.Sleep(time.Millisecond)
	s.pages += 50
	return s.diary.Apply(r)
}

func (s slowDisk) Commit() error {
	err := s.diary.Commit()
	time.Sleep(s.sync)
	s.lastCommit = s.sync
	return err
}

// A slower disk gets fewer commits and checkpoints for the same 100 requests.
func TestWriterAdaptsToDisk(t *testing.T) {
	f := func(sync time.Duration, commits, checkpoints uint64, largest int) {
		synctest.Test(t, func(t *testing.T) {
			d := newDiary(t, 100)
			d.MinGroupTime = time.Millisecond
			d.put(strings.Repeat("a ", 100))
			d.Run(slowDisk{d, sync}, func(idle bool) {
				if idle {
					d.Stop()
				}
			}, func() {})
			st := d.Stats()
			if st.Requests != 100 || st.Groups != commits || st.Checkpoints != checkpoints || st.MaxGroup != largest {
				t.Errorf("a sync of %v: %+v", sync, st)
			}
		})
	}
	f(100*time.Microsecond, 100, 5, 1)
	f(10*time.Millisecond, 5, 1, 30)
	f(time.Minute, 3, 1, 50) // a stall does not lift the limit of a group
}

// However slow the disk is, the WAL's growth between checkpoints is bounded.
func TestCheckpointIsNotPutOffForever(t *testing.T) {
	w := Writer[string]{lastCommit: time.Hour, checkpointed: time.Now(), walPages: AutoCheckpointPages - 1}
	if w.checkpointDue() {
		t.Error("due below the limit")
	}
	w.walPages++
	if !w.checkpointDue() {
		t.Error("not due at the limit")
	}
}

// callers is a slow disk whose clients each send their next request a while after an answer.
type callers struct {
	slowDisk
	left *int // requests still to be sent
}

func (c callers) Apply(r string) Outcome { return c.diary.Apply(r) }

func (c callers) Answer(r string, o Outcome) {
	c.diary.Answer(r, o)
	if *c.left > 0 {
		*c.left--
		time.AfterFunc(time.Millisecond, func() { _ = c.Put(r, 1) })
	}
}

// Clients that wait for their answers must not split into two halves that take turns.
// Covers R4211.
func TestWriterWaitsForReturningClients(t *testing.T) {
	f := func(clients, requests int, sync time.Duration, commits uint64, took time.Duration) {
		synctest.Test(t, func(t *testing.T) {
			d := newDiary(t, 100)
			d.AwaitReturns = true
			d.put("a")
			time.AfterFunc(sync/2, func() { d.put(strings.Repeat("a ", clients-1)) })
			began, left := time.Now(), requests-clients
			d.Run(callers{slowDisk{d, sync}, &left}, func(idle bool) {
				if d.Stats().Requests == uint64(requests) {
					d.Stop()
				} else if idle {
					<-d.Ready()
				}
			}, func() {})
			if got := d.Stats().Groups; got != commits || time.Since(began) != took {
				t.Errorf("%d clients, a sync of %v: %d commits in %v, want %d in %v", clients, sync, got, time.Since(began), commits, took)
			}
		})
	}
	const ms = time.Millisecond
	f(8, 81, 10*ms, 11, 120*ms)                          // a commit for each round, after the first request's
	f(1, 10, 10*ms, 10, 109*ms)                          // a lone client never waits
	f(8, 8, 10*ms, 2, 25*ms)                             // one that stays away costs half a commit
	f(8, 8, time.Minute, 2, 2*time.Minute+maxReturnWait) // but less after a stall
}
