package agenttest

import (
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"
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
		requireLoopbackOnly(t)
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
	flags := []string{"--net", "--pid", "--fork", "--mount-proc", "--propagation=private", "--kill-child"}
	if os.Getuid() != 0 {
		flags = append(flags, "--map-root-user")
	}
	if out, err := exec.Command("unshare", append(flags, "true")...).CombinedOutput(); err != nil {
		t.Fatalf("the agents run only in namespaces, and this machine does not permit them: unshare: %v: %s\n"+
			"Use Linux, as root or with user namespaces enabled. A container needs CAP_SYS_ADMIN.", err, out)
	}
	// The name is short, because agents put Unix sockets below it.
	root, err := os.MkdirTemp("/tmp", "ag")
	if err != nil {
		t.Fatal(err)
	}
	defer os.RemoveAll(root)
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	only := "^" + strings.ReplaceAll(regexp.QuoteMeta(t.Name()), "/", "$/^") + "$"
	// The shell stays as process 1 and reaps orphans, which would otherwise look alive.
	args := append(flags, "sh", "-c", `ip link set lo up && "$@"; exit $?`, "init", self, "-test.v", "-test.run", only)
	if deadline, ok := t.Deadline(); ok {
		args = append(args, "-test.timeout", (time.Until(deadline) * 9 / 10).String())
	}
	cmd := exec.Command("unshare", args...)
	cmd.Env = []string{"PATH=" + filepath.Dir(os.Getenv(nodeVariable)) + ":" + systemPath, rootVariable + "=" + root}
	for _, name := range []string{prefixVariable, toolsVariable, nodeVariable, programVariable, "SLUICE_SLOW", "SLUICE_CLIENTS", "SLUICE_PICTURES"} {
		cmd.Env = append(cmd.Env, name+"="+os.Getenv(name))
	}
	out, err := cmd.CombinedOutput()
	report := strings.TrimRight(boilerplate.ReplaceAllString(string(out), ""), "\n")
	switch {
	case err != nil:
		t.Fatalf("%v\n%s", err, report)
	case strings.Contains(string(out), "--- SKIP: "+t.Name()+" "):
		t.Skip(report)
	case !strings.Contains(string(out), "--- PASS: "+t.Name()+" "):
		t.Fatalf("the test did not run in the namespaces:\n%s", out)
	case report != "":
		t.Log("\n" + report)
	}
}

// boilerplate matches the lines of a test's output that the outer test repeats.
var boilerplate = regexp.MustCompile(`(?m)^(=== .*| *--- .*|PASS|FAIL)\n`)

func requireLoopbackOnly(t *testing.T) {
	interfaces, err := net.Interfaces()
	if err != nil {
		t.Fatal(err)
	}
	for _, i := range interfaces {
		if i.Flags&net.FlagLoopback == 0 {
			t.Fatalf("refusing to run an agent: the network namespace has the interface %s", i.Name)
		}
	}
}
