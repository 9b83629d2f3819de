package nodetest

import (
	"os/exec"
	"strconv"
	"sync"
	"testing"
)

// leastNode is the major version of Node that the project requires.
const leastNode = 26

// HasNode reports whether the Node that the project requires is installed.
var HasNode = sync.OnceValue(func() bool {
	check := "assert(parseInt(process.versions.node) >= " + strconv.Itoa(leastNode) + ")"
	return exec.Command("node", "-e", check).Run() == nil
})

// Need skips the test if Node is missing or too old.
func Need(t testing.TB) {
	t.Helper()
	if !HasNode() {
		t.Skipf("Node %d or later is not installed", leastNode)
	}
}
