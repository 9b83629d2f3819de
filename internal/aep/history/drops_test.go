package history

import "testing"

// Covers R4494.
func TestAForgottenDropDoesNotMakeAnOlderLookLater(t *testing.T) {
	older := &Drops{Latest: 9, Fleets: map[string]Drop{"erased": {Batch: 1}, "a": {Batch: 5}, "b": {Batch: 9}}}
	for _, newer := range []*Drops{
		{Latest: 9, Fleets: map[string]Drop{"a": {Batch: 6}, "b": {Batch: 9}}},
		{Latest: 10, Fleets: map[string]Drop{"a": {Batch: 5}, "b": {Batch: 9}, "c": {Batch: 10}}},
	} {
		if older.isLater(newer) || !newer.isLater(older) {
			t.Errorf("%+v does not count as later than %+v", newer, older)
		}
	}
}
