package goclient

import (
	"bytes"
	"context"
	"fmt"
	"go/doc"
	"go/format"
	"go/parser"
	gotoken "go/token"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/engine/client"
	"github.com/sluice-relay/sluice/internal/testrig/process"
)

// installExamples builds each example as a program of another module, the way the
// package's documentation shows it. It returns the programs' directory and number.
func installExamples(t *testing.T) (bin string, count int) {
	checkout, err := filepath.Abs("../../../..")
	must(t, err)
	files := gotoken.NewFileSet()
	source, err := parser.ParseFile(files, filepath.Join(checkout, "engine/client/example_test.go"), nil, parser.ParseComments)
	must(t, err)
	dir := t.TempDir()
	examples := doc.Examples(source)
	for _, example := range examples {
		var program bytes.Buffer
		must(t, format.Node(&program, files, example.Play))
		folder := filepath.Join(dir, "Example"+example.Name)
		must(t, os.Mkdir(folder, 0o700))
		must(t, os.WriteFile(filepath.Join(folder, "main.go"), program.Bytes(), 0o600))
	}
	goCommand := func(dir string, args ...string) string {
		cmd := exec.Command("go", args...)
		cmd.Dir = dir
		cmd.Env = append(os.Environ(), "GOPROXY=off", "GOWORK=off")
		out, err := cmd.CombinedOutput()
		if err != nil {
			t.Fatalf("go %v: %v\n%s", args, err, out)
		}
		return strings.TrimSpace(string(out))
	}
	const sluice = "github.com/sluice-relay/sluice"
	module := fmt.Sprintf("module example.com/app\ngo %s\nrequire %s v0.0.0\nrequire %s\nreplace %s => %q\n",
		goCommand(checkout, "list", "-m", "-f", "{{.GoVersion}}"), sluice,
		goCommand(checkout, "list", "-m", "github.com/coder/websocket"), sluice, checkout)
	must(t, os.WriteFile(filepath.Join(dir, "go.mod"), []byte(module), 0o600))
	sums, err := os.ReadFile(filepath.Join(checkout, "go.sum"))
	must(t, err)
	must(t, os.WriteFile(filepath.Join(dir, "go.sum"), sums, 0o600))
	bin = t.TempDir()
	goCommand(dir, "build", "-ldflags=-s", "-o", bin, "./...")
	return bin, len(examples)
}

func TestExamplesRunInAnotherModule(t *testing.T) {
	t.Parallel()
	bin, left := installExamples(t)
	address := startRelay(t)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	// start returns a function that waits for an example, and checks its output.
	start := func(name string) func(want string) {
		left--
		cmd := process.Command(filepath.Join(bin, name), nil, "SLUICE_URL="+address, "AEP_TOKEN="+token, "HOME="+bin, "XDG_STATE_HOME=")
		var out bytes.Buffer
		cmd.Stdout, cmd.Stderr = &out, &out
		must(t, cmd.Start())
		context.AfterFunc(ctx, func() { _ = cmd.Process.Kill() })
		return func(want string) {
			if err := cmd.Wait(); err != nil || out.String() != want {
				t.Errorf("%s: %v, output %q, want %q", name, err, &out, want)
			}
		}
	}
	start("Example")("")
	start("ExampleClient_Follow")("0 session.started\n1 session.ended\n")
	start("ExampleClient_Watch")("0 sessions wait for an answer\n")

	asked := start("ExampleSession_Ask")
	start("ExampleClient_Command")("control.accepted\n")
	asked("allowed: true\n")

	stopped := start("ExampleOptions_commands")
	c := connect(t, client.Options{URL: address})
	awaitEvent(ctx, t, c, "work-1", "session.started")
	_, err := c.Command(ctx, client.Order{Session: "work-1", Type: "control.cancel"})
	must(t, err)
	stopped("stopping work-1\n")

	if left != 0 {
		t.Errorf("%d examples have not run", left)
	}
}

func awaitEvent(ctx context.Context, t *testing.T, c *client.Client, session, typ string) {
	t.Helper()
	for _, err := range c.Follow(ctx, client.FollowOptions{Filter: map[string]any{"session": session, "type": typ}, Cursor: "start"}) {
		must(t, err)
		return
	}
}
