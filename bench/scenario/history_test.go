package scenario

import (
	"io"
	"regexp"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/natstest"
	"github.com/sluice-relay/sluice/internal/testrig/testrelay"
)

func wantHistoryFigures(t *testing.T, nats string, want int) {
	t.Helper()
	h := QuickHistoryCost
	h.NATS, h.Log.Base = nats, testrelay.Spawn
	var out strings.Builder
	err := h.Run(t.Context(), testrelay.Spawn, &out, io.Discard)
	if got := regexp.MustCompile(`(difference|ratio) -?\d+\.\d+ `).FindAllString(out.String(), -1); err != nil || len(got) != want {
		t.Errorf("want %d figures: %v\n%s", want, err, &out)
	}
}

func TestHistoryCostReportsIngestAndReads(t *testing.T) { wantHistoryFigures(t, "", 9) }

func TestHistoryCostReportsClusterFanOut(t *testing.T) {
	wantHistoryFigures(t, natstest.Program(t), 11)
}
