package scenario

import (
	"io"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/testrelay"
)

func TestAdminCostReportsEachState(t *testing.T) {
	var out strings.Builder
	err := QuickAdminCost.Run(t.Context(), testOptions(t, testrelay.Environ()), &out, io.Discard)
	if err != nil || strings.Count(out.String(), "% of a core") != 5 {
		t.Errorf("%v\n%s", err, &out)
	}
}
