package scenario

import (
	"io"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/testrelay"
)

func TestLoopCostReportsARatioForEachLoad(t *testing.T) {
	var out strings.Builder
	err := QuickLoopCost.Run(t.Context(), testOptions(t, testrelay.Environ()), &out, io.Discard)
	if err != nil || strings.Count(out.String(), "us, ratio") != 5 {
		t.Errorf("%v\n%s", err, &out)
	}
}
