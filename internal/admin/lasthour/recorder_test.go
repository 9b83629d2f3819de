package lasthour

import (
	"math"
	"slices"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/sluice-relay/sluice/internal/surface/report"
)

func second(n int) time.Time { return time.Unix(1_800_000_000+int64(n), 0) }

func TestPeakStaysForAnHour(t *testing.T) {
	const peakAt = 13
	var r Recorder
	for n := range 4000 {
		v := 1.0
		if n == peakAt {
			v = 99
		}
		r.Add(second(n), []report.Point{{Value: v}})
		h := r.Since(second(n), 0)
		peaks := len(slices.DeleteFunc(h.Series[0].Values, func(v float64) bool { return v == 1 }))
		if age := n - peakAt; age >= 0 && age < 3590 && peaks != 1 || age >= 3600 && peaks != 0 {
			t.Fatalf("after %d s the peak appears %d times", age, peaks)
		}
		if !slices.IsSorted(h.Times) {
			t.Fatalf("times at %d s: %v", n, h.Times)
		}
	}
	if got := len(r.Since(second(3999), second(3999-290).UnixMilli()).Times); got != 290 {
		t.Errorf("the last 290 s have %d samples", got)
	}
}

func TestCursorSurvivesAClockSetBack(t *testing.T) {
	var r Recorder
	r.Add(second(100), []report.Point{{Value: 1}})
	for i, v := range []float64{0.1, math.NaN(), math.Inf(1)} {
		r.Add(second(i), []report.Point{{Value: v}})
	}
	if got := r.Since(second(3), second(100).UnixMilli()).Series[0].Values; !slices.Equal(got, []float64{0.1, 0, 0}) {
		t.Errorf("got %v", got)
	}
}

func TestFloodOfMomentsKeepsOtherKinds(t *testing.T) {
	var r Recorder
	r.Note(second(0), "", "action", strings.Repeat("é", 1000))
	for n := range 1000 {
		r.Note(second(n), "", "backlog", "")
	}
	got := r.Since(second(1000), 0).Moments
	if len(got) != maxMoments || got[0].Kind != "action" || got[1].Time != second(1001-maxMoments).UnixMilli() {
		t.Fatalf("%d moments, beginning with %v", len(got), got[:2])
	}
	if text := got[0].Text; len(text) > 320 || !utf8.ValidString(text) {
		t.Errorf("text: %q", text)
	}
	if got := r.Since(second(5000), 0).Moments; len(got) != 0 {
		t.Errorf("%d moments are older than an hour", len(got))
	}
}
