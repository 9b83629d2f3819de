package testrelay

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/overtls"
	"github.com/sluice-relay/sluice/internal/testrig/process"
)

// MainWithProgram builds cmd/sluice, stores its path in program and runs
// the tests. It returns the exit code for TestMain.
func MainWithProgram(m *testing.M, program *string) int {
	flag.Parse()
	dir, err := os.MkdirTemp("", "sluice-program")
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	defer os.RemoveAll(dir)
	*program = filepath.Join(dir, "sluice")
	if err := Build(*program); err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	return m.Run()
}

// Build builds the sluice program at a path.
func Build(program string) error {
	build := exec.Command("go", "build", "-pgo=off", "-ldflags=-s", "-o", program, "github.com/sluice-relay/sluice/cmd/sluice")
	if out, err := build.CombinedOutput(); err != nil {
		return fmt.Errorf("building the program: %w\n%s", err, out)
	}
	return nil
}

// Exec calls [Run] for a built program, with settings as NAME=value. Under package
// overtls, Addr is the TLS listener.
func Exec(tb testing.TB, name string, args []string, settings ...string) *process.Relay {
	tb.Helper()
	p := Run(tb, process.RelayCommand(name, args, append(overtls.Settings(tb), settings...)...))
	p.Addr = overtls.Addr(tb, p.Addr, p.TLSAddr)
	return p
}

// StartFails checks that program refuses to serve from the data directory, with
// exit code 1, and returns its output.
func StartFails(tb testing.TB, program, dir string, settings ...string) string {
	tb.Helper()
	cmd := exec.Command(program, "serve", "--port", "0", "--admin", "off", "--data", dir)
	cmd.Env = append(os.Environ(), settings...)
	p, err := process.Start(cmd)
	must(tb, err)
	err = p.Wait()
	if err != nil || p.ExitCode() != 1 {
		tb.Errorf("the relay started, or failed otherwise: exit code %d, %v\n%s", p.ExitCode(), err, p.Tail())
	}
	return p.Tail()
}
