package store_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/aep/history/historystore"
	"github.com/sluice-relay/sluice/internal/testrig/aeptest"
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
	t.Parallel()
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
	t.Parallel()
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
