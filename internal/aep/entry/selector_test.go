package entry

import (
	"fmt"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/engine/fanout"
)

func TestOnlyEqualLargeSelectorsShareTheirShortText(t *testing.T) {
	long := strings.Repeat("x", leastDigestedBytes)
	parse := func(last string) *aep.Filter {
		filter, err := aep.ParseFilter(fmt.Appendf(nil, `{"session":[%q,%q]}`, long, last))
		if err != nil {
			t.Fatal(err)
		}
		return filter
	}
	blue, red := NewFleetKey(1, "blue"), NewFleetKey(2, "red")
	texts := map[string]int{}
	for _, last := range []string{"y", "z", "y", "z"} {
		filter := parse(last)
		for _, s := range []fanout.Selector{SelectorOf(filter), SelectorIn(blue, "blue", filter), SelectorIn(red, "red", filter)} {
			texts[s.Canonical()]++
			if got := s.(*largeSelector).Description(); got != filter.Canonical() {
				t.Errorf("an operator sees %q", got)
			}
			if bytes := fanout.SelectorBytes(s); bytes < 2*leastDigestedBytes {
				t.Errorf("a selector is charged %d bytes", bytes)
			}
		}
	}
	for text, count := range texts {
		if count != 2 || len(text) > 64 {
			t.Errorf("%d selectors have the text %q, want 2 and a short one", count, text)
		}
	}
}
