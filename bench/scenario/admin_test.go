package scenario

import (
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/testrelay"
)

func TestAdminCostReportsEachState(t *testing.T) {
	wantRows(t, QuickAdminCost.Benchmark(), asServer(t, testrelay.Environ()),
		`unwatched \| admin listener off \| \d`, `unwatched \| Sluice \| \d`,
		`\| watched \| Sluice \| [\d.]+ \| -?\d`, `busy \| Sluice \| [\d.]+ \| -?\d`)
}
