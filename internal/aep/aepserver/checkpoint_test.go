package aepserver_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/aep/history/historystore"
	"github.com/sluice-relay/sluice/internal/test/aeptest"
)

// wantBuffered is WantListed for the plain list, which counts the buffers' events.
func wantBuffered(r *aeptest.FileRig, want ...string) {
	r.T.Helper()
	var got []string
	for _, s := range r.Page("/sessions").Sessions {
		got = append(got, fmt.Sprint(s.Session, ":", s.Events))
	}
	if !slices.Equal(got, want) {
		r.T.Errorf("the buffers have %v, want %v", got, want)
	}
}

// Covers R1604, R1609.
func TestAStartReadsOnlyWhatTheBuffersHold(t *testing.T) {
	aeptest.WithFile(t, historystore.Config{}, func(t *testing.T, r *aeptest.FileRig) {
		const batches, perBatch = 300, 50
		r.Append(aeptest.StartOf("b", "early"))
		for batch := range batches {
			var events []string
			for i := range perBatch {
				events = append(events, aeptest.Typed(batch*perBatch+i, "progress.status", ""))
			}
			r.Append(events...)
			r.Run()
		}
		r.Restart(t)
		if n := r.File.BatchesRead.Load(); n > batches/3 {
			t.Errorf("the start read %d of %d batches", n, batches)
		}
		wantBuffered(r, "s:1000", "early:1")
		r.WantListed(fmt.Sprint("s:", batches*perBatch), "early:1")
	})
}

// Covers R1609.
func TestResendsDoNotShortenARefill(t *testing.T) {
	aeptest.WithFile(t, historystore.Config{}, func(t *testing.T, r *aeptest.FileRig) {
		for _, from := range []int{0, 400, 0, 400, 0} {
			var events []string
			for seq := range 400 {
				events = append(events, aeptest.Typed(from+seq, "progress.status", ""))
			}
			r.Append(events...)
			r.Run()
		}
		r.Restart(t)
		wantBuffered(r, "s:800")
	})
}

// Covers R1609.
func TestForgottenSessionsMakeNoGapInOthers(t *testing.T) {
	aeptest.WithFile(t, historystore.Config{}, func(t *testing.T, r *aeptest.FileRig) {
		for range 4 {
			r.Evict()
		}
		for _, seq := range []int{0, 2, 4} {
			r.Append(aeptest.Typed(seq, "progress.status", ""))
		}
		r.Restart(t)
		got := r.StartStream("blue", "", "Last-Event-ID: s:0:0\r\n").WantSoon(`"seq":2`, `"seq":4`)
		if strings.Contains(got, "replay-exhausted") {
			t.Errorf("a gap in %s", got)
		}
		if r.Hub.StoredFleet("blue").Buffers.Forgotten() == 0 {
			t.Error("the buffers do not know that sessions are forgotten")
		}
	})
}

// Covers R1602, R1603.
func TestSummariesWithoutRoomStayInTheFile(t *testing.T) {
	aeptest.WithFile(t, historystore.Config{MaxBytes: 4 << 20}, func(t *testing.T, r *aeptest.FileRig) {
		r.Append(aeptest.Typed(0, "session.started", ""), aeptest.Typed(1, "progress.status", ""))
		crowd := r.Crowd(200)
		if r.Hub.StoredFleet("blue").Summaries.HighestSeq("s") != 0 {
			t.Fatal("the summary is still in memory")
		}
		r.WantListed(append(crowd, "s:2")...)
		r.Restart(t)
		r.WantListed(append(crowd, "s:2")...)
		r.Append(aeptest.Typed(1, "progress.status", ""), aeptest.Typed(2, "progress.status", ""))
		r.WantListed(slices.Insert(crowd, 0, "s:3")...)
	})
}

// Covers R1610.
func TestSummariesExpireUnlessTheirAgentIsThere(t *testing.T) {
	aeptest.WithFile(t, historystore.Config{MaxAge: 10 * time.Minute}, func(t *testing.T, r *aeptest.FileRig) {
		r.Append(aeptest.StartOf("ann", "claimed"))
		r.Append(aeptest.Typed(0, "attention.requested", ""))
		r.SocketWith("t-blue", aeptest.HelloClaiming("ann", "claimed"))
		time.Sleep(9 * time.Minute)
		r.WantListed("s:1", "claimed:1")
		time.Sleep(2 * time.Minute)
		if _, kept := r.Hub.StoredFleet("blue").Summaries.ExtentOf("s"); kept {
			t.Error("the summary outlives the history's age")
		}

		r.Restart(t)
		time.Sleep(80 * time.Second)
		r.WantListed("claimed:1")
		time.Sleep(time.Minute)
		r.WantListed()
		r.Restart(t)
		r.WantListed()
	})
}
