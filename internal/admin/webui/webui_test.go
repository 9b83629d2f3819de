package webui

import (
	"errors"
	"os"
	"os/exec"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/nodetest"
)

// Covers R4032.
func TestModules(t *testing.T) {
	nodetest.Need(t)
	dir := t.TempDir()
	if err := errors.Join(page().Write(dir+"/assets"), os.CopyFS(dir+"/testdata", os.DirFS("testdata"))); err != nil {
		t.Fatal(err)
	}
	for _, script := range []string{"modules.mjs", "transfer.mjs"} {
		if out, err := exec.Command("node", dir+"/testdata/"+script).CombinedOutput(); err != nil {
			t.Errorf("%s: %v\n%s", script, err, out)
		}
	}
}
