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
