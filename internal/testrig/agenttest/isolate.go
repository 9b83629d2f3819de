package agenttest

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/netns"
)

// "make test-agents" sets these variables.
const (
	prefixVariable  = "SLUICE_AGENTS_PREFIX" // the npm prefix that holds the agents
	toolsVariable   = "SLUICE_AGENTS"        // the names of the agents to test
	nodeVariable    = "SLUICE_AGENTS_NODE"   // the path of Node
	programVariable = "SLUICE_BIN"
)

// rootVariable names the scratch directory. It is set only inside the namespaces.
const rootVariable = "SLUICE_AGENTS_ROOT"

const systemPath = "/usr/bin:/bin:/usr/sbin:/sbin"

// Run runs test in a new World, in parallel with other tests. It skips unless
// all the tools are selected. It must be the last call of a test or subtest, and
// what precedes it runs twice. The test may have subtests, through World.Step.
func Run(t *testing.T, test func(*World), tools ...Tool) {
	t.Helper()
	if os.Getenv(prefixVariable) == "" {
		t.Skip(`needs the real agents: run "make test-agents"`)
	}
	for _, tool := range tools {
		if !slices.Contains(strings.Fields(os.Getenv(toolsVariable)), tool.Name) {
			t.Skipf("%s is not in AGENTS", tool.Name)
		}
	}
	if root := os.Getenv(rootVariable); root != "" {
		netns.RequireLoopbackOnly(t)
		hideManagedSettings(t)
		test(newWorld(t, root))
		return
	}
	t.Parallel()
	runIsolated(t)
}

// RunEach calls Run in a subtest for each tool.
func RunEach(t *testing.T, test func(*World, Tool), tools ...Tool) {
	t.Parallel()
	for _, tool := range tools {
		t.Run(tool.Name, func(t *testing.T) { Run(t, func(w *World) { test(w, tool) }, tool) })
	}
}

// runIsolated runs this test alone in new namespaces, and reports its result.
func runIsolated(t *testing.T) {
	t.Helper()
	if err := netns.Check(); err != nil {
		t.Fatalf("the agents run only in namespaces, and this machine does not permit them: %v\n"+
			"Use Linux, as root or with user namespaces enabled. A container needs CAP_SYS_ADMIN.", err)
	}
	// The name is short, because agents put Unix sockets below it.
	root, err := os.MkdirTemp("/tmp", "ag")
	if err != nil {
		t.Fatal(err)
	}
	defer os.RemoveAll(root)
	env := []string{"PATH=" + filepath.Dir(os.Getenv(nodeVariable)) + ":" + systemPath, rootVariable + "=" + root}
	for _, name := range []string{prefixVariable, toolsVariable, nodeVariable, programVariable, "SLUICE_SLOW", "SLUICE_CLIENTS", "SLUICE_PICTURES", "SLUICE_NATS_SERVER"} {
		env = append(env, name+"="+os.Getenv(name))
	}
	netns.Rerun(t, env)
}
