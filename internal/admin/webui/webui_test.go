package webui

import (
	"errors"
	"os"
	"os/exec"
	"testing"
)

func TestModules(t *testing.T) {
	if exec.Command("node", "-e", "[].toReversed()").Run() != nil {
		t.Skip("Node 20 or later is not installed")
	}
	dir := t.TempDir()
	if err := errors.Join(page().Write(dir+"/assets"), os.CopyFS(dir+"/testdata", os.DirFS("testdata"))); err != nil {
		t.Fatal(err)
	}
	if out, err := exec.Command("node", dir+"/testdata/modules.mjs").CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
}
