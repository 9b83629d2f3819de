package summary

import (
	"testing"

	"github.com/sluice-relay/sluice/internal/lib/memory"
)

func TestMemoryIsTheBoundIfALargerHistoryWouldNotHelp(t *testing.T) {
	f := func(memoryBytes, historyBytes int64, want bool) {
		t.Helper()
		s := NewSet()
		s.FitMemory(memory.NewPlan(memoryBytes, 0))
		s.SetHistoryBytes(historyBytes)
		if got := s.IsMemoryBound(); got != want {
			t.Errorf("memory of %d, history of %d: %v", memoryBytes, historyBytes, got)
		}
	}
	f(0, 16<<30, false)
	f(8<<30, 1<<30, false)
	f(256<<20, 1<<30, true)
	f(32<<20, 8<<20, true) // both are at their minimum
}
