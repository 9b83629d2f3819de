package scenario

import (
	"io"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/testrelay"
)

func TestCompressionReportsEachTransportAndBurst(t *testing.T) {
	var out strings.Builder
	err := QuickCompression.Run(t.Context(), testrelay.Spawn, &out, io.Discard)
	if err != nil || strings.Count(out.String(), "| on / off | bytes 0.") != 4 {
		t.Errorf("%v\n%s", err, &out)
	}
}
