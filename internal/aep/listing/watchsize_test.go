package listing

import (
	"encoding/json"
	"fmt"
	"testing"

	"github.com/sluice-relay/sluice/codec/aep"
)

// Covers R3222.
func TestTheKeysOfAWatchsFilterAreFreeAndBounded(t *testing.T) {
	for values, want := range map[int]int{maxFreeKeys: maxFreeKeys, maxFreeKeys + 1: 1} {
		var names []string
		for i := range values {
			names = append(names, fmt.Sprint("s", i))
		}
		text, _ := json.Marshal(map[string][]string{"session": names})
		filter, err := aep.ParseFilter(text)
		if err != nil {
			t.Fatal(err)
		}
		s := RowSelector{events: filter}
		_, charged := s.Size()
		if indexed := len(s.Candidates()[0]); charged != 0 || indexed != want {
			t.Errorf("of %d values, %d are charged and %d indexed", values, charged, indexed)
		}
	}
}
