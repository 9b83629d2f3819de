package memory

import (
	"cmp"
	"testing"
)

// Covers R4496.
func TestAHigherLimitNeverRefillsLess(t *testing.T) {
	for _, soft := range []int64{0, 1700 * mebibyte, 3 << 30, 64 << 30} {
		var previous int64
		for limit := int64(128 * mebibyte); limit <= 16<<30; limit += 16 * mebibyte {
			p := NewPlan(limit, soft)
			got := cmp.Or(p.Refill, p.Buffers)
			if got < previous || (limit <= 2<<30 && got != p.Buffers) || (limit >= 4<<30 && got != p.Room/2) {
				t.Fatalf("%+v, after a refill of %d under a lower limit", p, previous)
			}
			previous = got
		}
	}
}

// Covers R2792.
func TestTheReplayBuffersLeaveAThirdOfTheRoom(t *testing.T) {
	f := func(limitMiB, wantMiB int64) {
		t.Helper()
		p := NewPlan(limitMiB*mebibyte, 0)
		if p.Replay() != wantMiB*mebibyte || p.ReplayBeside(0) != p.Replay() {
			t.Errorf("under %d MiB: %+v, and %d beside no state", limitMiB, p, p.ReplayBeside(0))
		}
		if got := p.ReplayBeside(p.Budget/2 + mebibyte); got != p.Replay()-mebibyte {
			t.Errorf("under %d MiB: %d of %d after state has taken 1 MiB", limitMiB, got, p.Replay())
		}
		if got := p.ReplayBeside(p.State()); got != p.Buffers/8 {
			t.Errorf("under %d MiB: %d beside all the state", limitMiB, got)
		}
	}
	f(256, 64)
	f(2048, 960)
	f(4096, 2048)
	f(8192, 4096)
	f(32768, 16384)
}
