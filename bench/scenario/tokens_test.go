package scenario

import (
	"io"
	"regexp"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/testrelay"
)

func TestTokenHerdReportsItsRatio(t *testing.T) {
	var out strings.Builder
	err := QuickTokenHerd.Run(t.Context(), testrelay.Spawn, &out, io.Discard)
	if err != nil || !regexp.MustCompile(`signed / plain .* \| \d+\.\d+ `).MatchString(out.String()) {
		t.Errorf("%v\n%s", err, &out)
	}
}
