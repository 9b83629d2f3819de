package clients

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/testrelay"
)

// parallelTests is far above the number of cores, because the tests mostly wait.
const parallelTests = "8"

var builtRelay = flag.String("clients.relay", "", "the path of a sluice program to use instead of building one")

// programsVariable lists sluice and the Go driver, if an outer run of these tests has built them.
const programsVariable = "CLIENTS_PROGRAMS"

// Set by TestMain.
var (
	program  string // sluice
	goDriver string
	machine  *setup
)

func TestMain(m *testing.M) {
	if err := flag.Set("test.parallel", parallelTests); err != nil {
		panic(err)
	}
	flag.Parse()
	dir, err := os.MkdirTemp("", "sluice-clients")
	if err == nil {
		err = prepare(dir)
	}
	code := 1
	if err == nil {
		code = m.Run()
	} else {
		fmt.Fprintln(os.Stderr, err)
	}
	_ = os.RemoveAll(dir)
	os.Exit(code)
}

func prepare(dir string) (err error) {
	program = *builtRelay
	goDriver = filepath.Join(dir, "driver")
	if built := filepath.SplitList(os.Getenv(programsVariable)); len(built) == 2 {
		program, goDriver = built[0], built[1]
		buildGoDriver = func() error { return nil }
	}
	if program == "" {
		program = filepath.Join(dir, "sluice")
		if err := testrelay.Build(program); err != nil {
			return err
		}
	}
	machine, err = setUp(filepath.Join(dir, "root"))
	return err
}

// language is one client, and the way to start its driver.
type language struct {
	name    string
	command func(t testing.TB) []string
}

var languages = []language{
	{"go", func(t testing.TB) []string {
		must(t, buildGoDriver())
		return []string{goDriver}
	}},
	{"node", needing("node", "--expose-gc", "drivers/driver.mjs")},
	{"bun", needing("bun", "drivers/driver.mjs")},
	{"asyncio", needing("python3", "-B", "drivers/driver.py", "asyncio")},
	{"blocking", needing("python3", "-B", "drivers/driver.py", "blocking")},
}

var buildGoDriver = sync.OnceValue(func() error {
	out, err := exec.Command("go", "build", "-pgo=off", "-ldflags=-s", "-o", goDriver, "./drivers/go").CombinedOutput()
	if err != nil {
		return fmt.Errorf("building the driver: %w\n%s", err, out)
	}
	return nil
})

// needing returns the command of a driver that "make test-clients" has the program for.
func needing(command ...string) func(testing.TB) []string {
	return func(t testing.TB) []string {
		if os.Getenv("SLUICE_CLIENTS") == "" {
			t.Skip("SLUICE_CLIENTS is not set: run make test-clients")
		}
		return command
	}
}

// forEachClient runs a test for each client in parallel. Its relay has not started yet.
func forEachClient(t *testing.T, test func(t *testing.T, team *team)) {
	t.Parallel()
	for _, l := range languages {
		t.Run(l.name, func(t *testing.T) {
			command := l.command(t)
			t.Parallel()
			test(t, newTeam(t, l.name, command))
		})
	}
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
