package scenario

import (
	"io"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/testrelay"
)

func TestCursorCostReportsEachTransportAndBurst(t *testing.T) {
	var out strings.Builder
	err := QuickCursorCost.Run(t.Context(), testrelay.Spawn, &out, io.Discard)
	if err != nil || strings.Count(out.String(), "| cursor / plain | bytes ") != 8 {
		t.Errorf("%v\n%s", err, &out)
	}
}
