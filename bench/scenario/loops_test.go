package scenario

import (
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/testrelay"
)

func TestLoopCostReportsARatioForEachLoad(t *testing.T) {
	wantRows(t, QuickLoopCost.Benchmark(), asServer(t, testrelay.Environ()), `(?s)(\dx \|.*){5}`)
}
