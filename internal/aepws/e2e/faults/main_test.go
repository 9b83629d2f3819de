package faults

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/testrig/process"
	"github.com/sluice-relay/sluice/internal/testrig/testrelay"
)

var seedFlag = testrelay.SeedFlag("aepwsfaults.seed")

// patience is how long a test waits for what must come. It is only used up when
// a test fails.
const patience = 30 * time.Second

// program is the real binary, built once.
var program string

func TestMain(m *testing.M) { os.Exit(testrelay.MainWithProgram(m, &program)) }

// start runs the program on a data directory.
func start(t *testing.T, dir string, settings ...string) *process.Relay {
	t.Helper()
	return startAs(t, program, []string{"serve"}, dir, settings...)
}

// startAs runs a command that becomes the program.
func startAs(t *testing.T, name string, args []string, dir string, settings ...string) *process.Relay {
	t.Helper()
	return testrelay.Exec(t, name, args, append([]string{"SLUICE_SURFACES=aepws", "SLUICE_DATA=" + dir}, settings...)...)
}

// stop ends a relay that is well, in an orderly way.
func stop(t *testing.T, p *process.Relay) {
	t.Helper()
	if err := p.Stop(); err != nil {
		t.Error(err)
	}
	testrelay.CheckLog(t, p)
}

// database returns the path of the log in a data directory.
func database(dir string) string { return filepath.Join(dir, "aepws.db") }
