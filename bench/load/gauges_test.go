//go:build linux

package load

import "testing"

func TestStolenShareOfTheTime(t *testing.T) {
	before := ticksOf([]byte("cpu  100 0 50 800 5 0 5 40 7 0\ncpu0 1 1 1 1 1 1 1 1 1 1\n"))
	after := ticksOf([]byte("cpu  140 0 70 830 5 0 5 50 99 0\n"))
	if got := after.StolenSince(before); got != 0.1 {
		t.Errorf("%v of %+v since %+v", got, after, before)
	}
	if got := ticksOf(nil).StolenSince(Ticks{}); got != 0 {
		t.Errorf("without /proc/stat: %v", got)
	}
}
