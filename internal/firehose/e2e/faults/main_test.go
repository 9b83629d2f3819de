package faults

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/testrig/process"
	"github.com/sluice-relay/sluice/internal/testrig/testrelay"
)

var seedFlag = testrelay.SeedFlag("firehosefaults.seed")

// patience is how long a test waits for what must come. It is only used up when
// a test fails.
const patience = 30 * time.Second

// program is the real binary, built once.
var program string

func TestMain(m *testing.M) { os.Exit(testrelay.MainWithProgram(m, &program)) }

const publishToken = "publish-token-of-the-tests"

// countFromOne is the setting for tests that expect the numbers 1, 2, 3.
const countFromOne = "FIREHOSE_SEQ_FLOOR=auto"

// start runs the program on a data directory.
func start(t *testing.T, dir string, settings ...string) *process.Relay {
	t.Helper()
	return testrelay.Exec(t, program, []string{"serve"}, append([]string{
		"SLUICE_SURFACES=aep,firehose", "SLUICE_DATA=" + dir, "FIREHOSE_PUBLISH_TOKEN=" + publishToken,
	}, settings...)...)
}

// database returns the path of the state in a data directory.
func database(dir string) string { return filepath.Join(dir, "firehose.db") }

// metric reads a metric.
func metric(t *testing.T, p *process.Relay, name string) float64 {
	t.Helper()
	v, err := p.Metric(name)
	if err != nil {
		t.Fatal(err)
	}
	return v
}
