package js_test

import (
	"math/rand/v2"
	"os/exec"
	"strconv"
	"testing"
)

// The black-box suite in internal/test/clients covers the rest of the client.
func TestParsersWithRandomInput(t *testing.T) {
	if exec.Command("node", "-e", "process.getBuiltinModule('fs')").Run() != nil {
		t.Skip("Node 20.16 or later is not installed")
	}
	seed := strconv.Itoa(rand.IntN(1<<30) + 1)
	out, err := exec.CommandContext(t.Context(), "node", "testdata/parsers.mjs", seed).CombinedOutput()
	if err != nil || string(out) != "passed\n" {
		t.Fatalf("seed %s: %v\n%s", seed, err, out)
	}
}
