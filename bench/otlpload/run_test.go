package otlpload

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
	for pattern, want := range map[string]int{`a second \| [1-9]`: 4, `\d µs`: 4, `\d ms \|`: 5} {
		if got := len(regexp.MustCompile(pattern).FindAllString(out.String(), -1)); got != want {
			t.Errorf("%s occurs %d times, want %d, in\n%s", pattern, got, want, &out)
		}
	}
}
