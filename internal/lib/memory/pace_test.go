package memory

import (
	"slices"
	"testing"
)

func TestPackedBytesGetAQuarterOfTheRoomForGarbage(t *testing.T) {
	for base, want := range map[int][]int{100: {65, 25, 100}, 200: {130, 50, 200}, 0: nil, -1: nil} {
		var got []int
		p := NewPacer(base)
		p.liveBytes = func() int64 { return 1000 }
		p.setPercent = func(percent int) int {
			got = append(got, percent)
			return 0
		}
		for _, packed := range []int64{0, 10, 500, 510, 1000, 5000, 0, 0} {
			p.Adjust(packed)
		}
		if !slices.Equal(got, want) {
			t.Errorf("GOGC=%d was set to %v, want %v", base, got, want)
		}
	}
}
