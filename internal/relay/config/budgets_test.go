package config

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/lib/memory"
)

// otherBudgets describes all that a limit decides, except for the size of the replay buffers.
func otherBudgets(t *testing.T, limitMiB int64, setting string) string {
	t.Helper()
	c := mustRead(t, fmt.Sprint("SLUICE_MEMORY_LIMIT=", limitMiB<<20), setting)
	p := c.Memory
	sizes := []int64{
		p.Room, p.Buffers, p.Window, p.Budget, p.Refill, p.State(), p.Reserve(),
		p.BuffersBeside(p.State() / 2), memory.LimitForState(p.State()),
		c.MemoryLimitBytes, c.WindowBytes(), c.WantedBufferBytes,
	}
	return fmt.Sprintln(limitMiB, setting, sizes, c.Value("SLUICE_SEND_BUFFER"), c.Value("FIREHOSE_REPLAY_BYTES"))
}

// The file has what otherBudgets returns in release 1.10.0. Covers R2792.
func TestOtherBudgetsAreAsReleased(t *testing.T) {
	file, err := os.ReadFile("testdata/budgets-1.10.0.txt")
	if err != nil {
		t.Fatal(err)
	}
	var got strings.Builder
	for _, setting := range []string{"SLUICE_PROFILE=", "SLUICE_PROFILE=large-node", "GOMEMLIMIT=1TiB"} {
		for limitMiB := int64(64); limitMiB <= 256<<10; limitMiB *= 2 {
			got.WriteString(otherBudgets(t, limitMiB, setting))
			got.WriteString(otherBudgets(t, limitMiB/4*5, setting))
		}
	}
	if got.String() != string(file) {
		t.Errorf("got:\n%s\nwant:\n%s", &got, file)
	}
}
