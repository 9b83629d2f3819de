package agenttest

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/testrig/poll"
	"github.com/sluice-relay/sluice/internal/testrig/scriptmodel"
)

// The relay of every World.
const (
	RelayURL  = "http://" + relayAddr
	Token     = "token-of-the-test-relay"
	relayAddr = "127.0.0.1:8787"
)

// StateDir is the adapter's state directory, below the home directory.
const StateDir = ".local/state/sluice/adapter"

// Projects are the git repositories in the home directory, on the branch main.
var Projects = []string{"shop", "blog", "wiki"}

// World is one user's machine.
type World struct {
	*testing.T
	Home     string
	Model    *scriptmodel.Model
	ModelURL string
	Relay    *Process

	// Env is the environment of all that starts from now on. A test may append to it.
	Env []string
	// Token is what Sluice and its like use: the relay's own, unless a test changes it.
	Token string

	root         string
	windows      []*Window
	processes    []*Process
	sessions     []string // that NextSession has returned
	awaited      []string // the events that AwaitEvent has returned
	trustedHooks string   // the codexHooks that Codex trusts
}

func newWorld(t *testing.T, root string) *World {
	w := &World{T: t, Home: root + "/home", Model: new(scriptmodel.Model), Token: Token, root: root}
	// The server is not closed, because that would wait for held steps.
	w.ModelURL = httptest.NewServer(w.Model).URL
	w.Env = append(toolVariables(w.ModelURL), "HOME="+w.Home, "PATH="+root+"/bin:"+systemPath, "TMPDIR="+root+"/tmp",
		"USER=alice", "LOGNAME=alice", "SHELL=/bin/bash", "TERM=xterm-256color", "LANG=C.UTF-8")
	for _, dir := range []string{"bin", "tmp", "home"} {
		w.must(os.Mkdir(filepath.Join(root, dir), 0o700))
	}
	w.must(os.Symlink(os.Getenv(programVariable), root+"/bin/sluice"))
	w.must(os.Symlink(os.Getenv(nodeVariable), root+"/bin/node"))
	for _, tool := range allTools {
		// A link to a tool that is not installed would let PATH find another copy.
		script := fmt.Sprintf("#!/bin/sh\nexec '%s/node_modules/%s' \"$@\"\n", os.Getenv(prefixVariable), tool.path)
		w.must(os.WriteFile(root+"/bin/"+tool.command, []byte(script), 0o700))
	}
	var dirs []string
	for _, project := range Projects {
		w.Shell("git init -q -b main " + project)
		dirs = append(dirs, w.Path(project))
	}
	for name, text := range toolFiles(w.ModelURL, dirs) {
		w.Write(name, text)
	}
	t.Cleanup(w.explainFailure)
	w.StartRelay()
	return w
}

// Step runs a subtest in this World, and ends the test if it fails.
func (w *World) Step(name string, step func()) {
	outer := w.T
	passed := outer.Run(name, func(t *testing.T) {
		w.T = t
		step()
	})
	if w.T = outer; !passed {
		w.FailNow()
	}
}

// Await waits until done returns true. It is poll.Until for conditions that start a process.
func (w *World) Await(what string, done func() bool) {
	w.Helper()
	poll.Until(w.T, what, func() bool {
		if done() {
			return true
		}
		time.Sleep(150 * time.Millisecond) // leaves the processor to the agents
		return false
	})
}

// Path returns the path of a file in the home directory.
func (w *World) Path(name string) string { return filepath.Join(w.Home, name) }

// Write writes a file in the home directory, and creates its parents.
func (w *World) Write(name, text string) {
	w.Helper()
	w.must(os.MkdirAll(filepath.Dir(w.Path(name)), 0o700))
	w.must(os.WriteFile(w.Path(name), []byte(text), 0o600))
}

// Read returns the content of a file in the home directory.
func (w *World) Read(name string) string {
	w.Helper()
	text, err := os.ReadFile(w.Path(name))
	w.must(err)
	return string(text)
}

// Exists reports whether the home directory has a file.
func (w *World) Exists(name string) bool {
	_, err := os.Stat(w.Path(name))
	return err == nil
}

// AwaitFile waits for a file in the home directory.
func (w *World) AwaitFile(name string) {
	w.Helper()
	w.Await("the file "+name, func() bool { return w.Exists(name) })
}

// Shell runs a command line in the home directory, as an agent's user, and
// returns its output. The command must succeed.
func (w *World) Shell(line string) string {
	w.Helper()
	out, err := w.output(nil, "/bin/sh", "-c", line)
	if err != nil {
		w.Fatalf("%s: %v\n%s", line, err, out)
	}
	return out
}

// Sluice runs sluice with the relay's URL and token, and returns its output.
// The command must succeed.
func (w *World) Sluice(args ...string) string {
	w.Helper()
	out, err := w.TrySluice(args...)
	if err != nil {
		w.Fatalf("sluice %s: %v\n%s", strings.Join(args, " "), err, out)
	}
	return out
}

// TrySluice is like Sluice, for a command that may fail.
func (w *World) TrySluice(args ...string) (string, error) {
	return w.output(w.variables(), w.root+"/bin/sluice", args...)
}

// StartSluice is like Sluice, but does not wait for the command.
func (w *World) StartSluice(args ...string) *Process {
	w.Helper()
	return w.start(w.command(context.Background(), w.variables(), w.root+"/bin/sluice", args...))
}

func (w *World) variables() []string {
	return []string{"SLUICE_URL=" + RelayURL, "AEP_TOKEN=" + w.Token}
}

// Install installs the adapter's hooks for the user, and returns the output.
func (w *World) Install(tool Tool, flags ...string) string {
	w.Helper()
	return w.Sluice(append([]string{"adapter", "install", tool.Name, "--yes"}, flags...)...)
}

// KillAdapter sends SIGKILL to the running adapter, and waits for its end. Until
// then it holds its locks and its port, and another adapter refuses to start.
func (w *World) KillAdapter() {
	w.Helper()
	var running struct{ PID int }
	w.must(json.Unmarshal([]byte(w.Read(StateDir+"/running.json")), &running))
	w.kill(running.PID)
	poll.Until(w.T, "the end of the adapter", func() bool {
		_, err := os.Stat(fmt.Sprintf("/proc/%d", running.PID))
		return err != nil
	})
}

// StartRelay starts the relay again after Relay.Kill, with more flags for "sluice serve".
func (w *World) StartRelay(flags ...string) {
	w.Helper()
	args := append([]string{"serve", "--host", "127.0.0.1"}, flags...)
	w.Relay = w.start(w.command(context.Background(), []string{"AEP_TOKEN=" + Token}, w.root+"/bin/sluice", args...))
	poll.NoError(w.T, func() error {
		conn, err := net.Dial("tcp", relayAddr)
		if err != nil {
			return err
		}
		return conn.Close()
	})
}

func (w *World) command(ctx context.Context, variables []string, path string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, path, args...)
	cmd.Dir, cmd.Env = w.Home, slices.Concat(w.Env, variables)
	cmd.WaitDelay = time.Second // a daemon may keep the output open
	return cmd
}

func (w *World) output(variables []string, path string, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), poll.Patience)
	defer cancel()
	out, err := w.command(ctx, variables, path, args...).CombinedOutput()
	return string(out), err
}

func (w *World) must(err error) {
	w.Helper()
	if err != nil {
		w.Fatal(err)
	}
}

func (w *World) explainFailure() {
	if !w.Failed() {
		return
	}
	for _, win := range w.windows {
		w.Logf("the window of %s in %s:\n%s", win.tool.Name, win.project, win.Screen())
	}
	for _, p := range w.processes {
		w.Logf("%s:\n%s", p.cmd, p.Output())
	}
	for _, args := range [][]string{{"tail", "--no-follow"}, {"sessions"}} {
		out, _ := w.TrySluice(args...)
		w.Logf("sluice %s:\n%s", args[0], out)
	}
	log, _ := os.ReadFile(w.Path(StateDir + "/adapter.log"))
	w.Logf("adapter.log:\n%s", log)
}
