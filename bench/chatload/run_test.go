package chatload

import (
	"io"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/testrelay"
)

func TestMain(m *testing.M) {
	testrelay.Main()
	os.Exit(m.Run())
}

func TestRunReportsEachLoad(t *testing.T) {
	var out strings.Builder
	if err := Quick.Run(t.Context(), testrelay.Spawn, &out, io.Discard); err != nil {
		t.Fatal(err)
	}
	for pattern, want := range map[string]int{`\.\d ms \|`: 4, `\d µs`: 2, `a token \| [1-9]`: 2, `(?s)not joined.*a reply \| 15 `: 1} {
		if got := len(regexp.MustCompile(pattern).FindAllString(out.String(), -1)); got != want {
			t.Errorf("%s occurs %d times, want %d, in\n%s", pattern, got, want, &out)
		}
	}
}
