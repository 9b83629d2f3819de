package restartload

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

func TestReportsEveryRowAndReusesItsLogs(t *testing.T) {
	o := Quick
	o.Base, o.Dir = testrelay.Spawn, t.TempDir()
	for _, want := range []int{13, 12} { // kept logs give no figure for ingest
		var out strings.Builder
		err := o.Run(t.Context(), testrelay.Spawn, &out, io.Discard)
		ratios := regexp.MustCompile(`ratio \d+\.\d+ `).FindAllString(out.String(), -1)
		if err != nil || len(ratios) != want || strings.Count(out.String(), " ms for ") != len(sparseEvents) {
			t.Fatalf("want %d ratios: %v\n%s", want, err, &out)
		}
	}
}
