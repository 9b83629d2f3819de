package fleetload

import (
	"errors"
	"slices"
	"testing"

	"github.com/sluice-relay/sluice/bench/results"
	"github.com/sluice-relay/sluice/bench/runner"
)

func TestHeadlineSizesFollowTheLimitOnDescriptors(t *testing.T) {
	for descriptors, want := range map[int][]int{
		4096: {1000, 3000}, 20_000: {1000, 5000, 10_000, 19_000}, 1 << 20: {1000, 5000, 10_000, 100_000},
	} {
		if got, err := (Headline{}).sizes(limits{descriptors: descriptors}); err != nil || !slices.Equal(got, want) {
			t.Errorf("%d descriptors: %v, %v; want %v", descriptors, got, err, want)
		}
	}
	for _, h := range []Headline{{Sizes: []int{0}}, {Only: []string{"redis"}}} {
		if _, err := h.Benchmark(); !errors.Is(err, runner.ErrOptions) {
			t.Errorf("%+v: %v", h, err)
		}
	}
}

func TestHeadlineGoalsAreAtTheLargestSizeThatAllComplete(t *testing.T) {
	b := &results.Benchmark{Servers: []results.Server{{Name: "sluice"}, {Name: "nats"}, {Name: "missing"}}}
	for name, sizes := range map[string][]int{"sluice": {1, 2, 3}, "nats": {1, 2}} {
		for _, n := range sizes {
			key := results.Key{Load: sizeName(n), Server: name}
			b.Samples = append(b.Samples, results.Sample{Key: key, Round: 1, Values: []results.Value{results.P99.Of(1)}})
		}
	}
	if got := largestForAll(b, []int{1, 2, 3}); got != 2 {
		t.Errorf("the goals are at %d consumers, want 2", got)
	}
}

func TestHeadlineEventsHaveOneSize(t *testing.T) {
	for _, number := range []int{0, 99_999} {
		if text := headlineEvent(number); len(text) != headlineEventBytes {
			t.Errorf("%d bytes: %s", len(text), text)
		}
	}
}
