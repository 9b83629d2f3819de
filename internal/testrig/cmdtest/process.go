package cmdtest

import (
	"bytes"
	"context"
	"net/http"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/client/cmdline"
	"github.com/sluice-relay/sluice/internal/testrig/process"
	"github.com/sluice-relay/sluice/internal/testrig/testrelay"
)

const asProgram = "SLUICE_TEST_AS_PROGRAM"

// AsProgram is the variable, as NAME=value, that makes the test binary run as
// sluice.
const AsProgram = asProgram + "=1"

// Main runs the tests, or calls main if this process was started with
// [AsProgram]. It is all of a TestMain.
func Main(m *testing.M, main func()) {
	cmdline.QuietAfter = time.Hour // stderr must not depend on the machine's speed
	if os.Getenv(asProgram) != "" {
		main()
		return
	}
	m.Run()
}

// Main is the main function of p. It adds "sluice serve", without flags.
func (p Program) Main() {
	if slices.Equal(os.Args[1:], []string{"serve"}) {
		os.Exit(testrelay.Serve())
	}
	os.Exit(p.RunIn(context.Background(), cmdline.ProcessEnv(), os.Args[1:]...))
}

// Binary returns the path of the test binary.
func Binary(tb testing.TB) string {
	tb.Helper()
	self, err := os.Executable()
	must(tb, err)
	return self
}

// Command prepares sluice in a process of its own, with variables as NAME=value
// added to the test's, and returns it with its standard error. The process is
// killed when its [Context] ends.
func Command(tb testing.TB, variables []string, args ...string) (*exec.Cmd, *bytes.Buffer) {
	tb.Helper()
	cmd := command(Context(tb), tb, variables, Binary(tb), args...)
	stderr := new(bytes.Buffer)
	cmd.Stderr = stderr
	tb.Cleanup(func() { _ = cmd.Wait() }) // fails if the test has waited already
	return cmd, stderr
}

func command(ctx context.Context, tb testing.TB, variables []string, name string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, name, args...)
	// An empty home directory keeps the developer's saved logins out.
	own := []string{AsProgram, "AEP_TOKEN=", "AEP_TOKEN_FILE=", "XDG_STATE_HOME=", "HOME=" + tb.TempDir()}
	cmd.Env = slices.Concat(os.Environ(), own, variables)
	return cmd
}

// Relay is "sluice serve" in a process of its own.
type Relay struct {
	*process.Process
	Addr string
}

// Serve calls testrelay.Run for "sluice serve", with settings as NAME=value, by
// default on a free port and without an admin listener.
func Serve(tb testing.TB, settings ...string) *Relay {
	tb.Helper()
	return ServeAfter(tb, "", settings...)
}

// ServeAfter is Serve under a shell that first runs setup.
func ServeAfter(tb testing.TB, setup string, settings ...string) *Relay {
	tb.Helper()
	settings = append([]string{"AEP_PORT=0", "AEP_HOST=127.0.0.1", "SLUICE_ADMIN=off"}, settings...)
	cmd := command(tb.Context(), tb, settings, "/bin/sh", "-c", setup+` exec "$0" serve`, Binary(tb))
	r := testrelay.Run(tb, cmd)
	return &Relay{Process: r.Process, Addr: r.Addr}
}

// Post publishes a body of NDJSON.
func (r *Relay) Post(tb testing.TB, body string) {
	tb.Helper()
	req, err := http.NewRequest(http.MethodPost, "http://"+r.Addr+"/events", strings.NewReader(body))
	must(tb, err)
	req.Header.Set("AEP-Version", "0.1")
	req.Header.Set("Content-Type", "application/x-ndjson")
	res, err := http.DefaultClient.Do(req)
	must(tb, err)
	defer res.Body.Close()
	if res.StatusCode != http.StatusAccepted {
		tb.Fatalf("POST /events: %s", res.Status)
	}
}

// Exit waits for the end of the process and returns its exit code. A relay that
// has not ended in order within 5 s says so by that (R464).
func (r *Relay) Exit(tb testing.TB) int {
	tb.Helper()
	must(tb, r.Wait())
	return r.ExitCode()
}
