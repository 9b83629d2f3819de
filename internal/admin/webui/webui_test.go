package webui

import (
	"os/exec"
	"testing"
)

func TestModules(t *testing.T) {
	if exec.Command("node", "-e", "[].toReversed()").Run() != nil {
		t.Skip("Node 20 or later is not installed")
	}
	if out, err := exec.Command("node", "testdata/modules.mjs").CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
}
