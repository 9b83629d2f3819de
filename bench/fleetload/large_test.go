package fleetload

import "testing"

func TestTheLargeStepFillsTheDescriptors(t *testing.T) {
	for descriptors, want := range map[int]int{100: MinConsumers, 20_000: 15_400, 1 << 20: maxLarge} {
		if got := (limits{cores: 2, descriptors: descriptors}).mostConsumers(maxLarge, 0); got != want {
			t.Errorf("%d descriptors: %d consumers, want %d", descriptors, got, want)
		}
	}
}
