package main

import (
	"context"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/test/testrelay"
)

var (
	interpreters = map[string][]string{
		"sh":     {"/bin/sh", "-e", "-c"},
		"js":     {"node", "--input-type=module", "-e"},
		"python": {"python3", "-c"},
	}
	examplePorts = regexp.MustCompile(`\b(87[89]\d|8000)\b`)
	exampleTools = regexp.MustCompile(`\b(cmp|curl|gzip|jq|node|openssl|python3)\s`)
	// tooOld reports whether an interpreter lacks what the examples use.
	tooOld = map[string]func() bool{
		"node":    cachedFailure("node", "--experimental-websocket", "-e", "WebSocket"),
		"python3": cachedFailure("python3", "-c", "import sys; assert sys.version_info >= (3, 10)"),
	}
)

// cachedFailure returns a function that reports whether a command fails.
func cachedFailure(name string, args ...string) func() bool {
	return sync.OnceValue(func() bool { return exec.Command(name, args...).Run() != nil })
}

// programScript runs the test binary as sluice. No variable tells doctor where
// the admin listener is, so it gets a flag.
const programScript = `#!/bin/sh
case "$*" in *--admin*) ;; doctor*) set -- "$@" --admin "$SLUICE_ADMIN" ;; esac
` + asProgram + `=1 exec "$TEST_BINARY" "$@"
`

// exampleRunner runs examples in a directory of its own, where sluice and
// bin/sluice are this program. It replaces the ports 8000 and 8780 to 8799 with
// free ones, in the examples and in the program's defaults.
type exampleRunner struct {
	t         *testing.T
	dir       string
	env       []string
	ports     map[string]string
	stopRelay func()
	// Files with the output of the last example and of those in the background.
	last       string
	background []string
}

func newExampleRunner(t *testing.T, env ...string) *exampleRunner {
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	r := &exampleRunner{t: t, dir: t.TempDir(), ports: map[string]string{}, stopRelay: func() {}}
	r.save("bin/sluice", programScript)
	r.env = []string{"TEST_BINARY=" + self, "HOME=" + r.dir, "PATH=" + r.dir + "/bin:" + os.Getenv("PATH")}
	defaults := []string{
		"AEP_HOST=127.0.0.1", "AEP_PORT=8787", "SLUICE_ADMIN=127.0.0.1:8788", "SLUICE_URL=http://127.0.0.1:8787",
		"PYTHONUNBUFFERED=1", "NODE_OPTIONS=--experimental-websocket --no-warnings", "GORACE=atexit_sleep_ms=0",
	}
	for _, variable := range append(defaults, env...) {
		r.env = append(r.env, r.rewrite(variable))
	}
	return r
}

// rewrite replaces the manual's ports with the runner's.
func (r *exampleRunner) rewrite(text string) string {
	return examplePorts.ReplaceAllStringFunc(text, func(port string) string {
		if r.ports[port] == "" {
			r.ports[port] = testrelay.FixedPort(r.t)
		}
		return r.ports[port]
	})
}

func (r *exampleRunner) runAll(examples []example) {
	for _, e := range examples {
		switch e.mode {
		case "", "run":
			if interpreters[e.language] != nil {
				r.run(e)
			}
		case "background":
			r.start(e)
		case "serve":
			r.serve(e.text)
		case "file":
			r.save(e.argument, e.text)
		case "output":
			r.await(e.text, append([]string{r.last}, r.background...)...)
		}
	}
}

func (r *exampleRunner) save(name, text string) {
	file := filepath.Join(r.dir, name)
	if err := os.MkdirAll(filepath.Dir(file), 0o700); err != nil {
		r.t.Fatal(err)
	}
	if err := os.WriteFile(file, []byte(r.rewrite(text)), 0o700); err != nil {
		r.t.Fatal(err)
	}
}

// run runs an example to its end and returns its output.
func (r *exampleRunner) run(e example) string {
	ctx, cancel := context.WithTimeout(r.t.Context(), patience)
	defer cancel()
	if err := r.launch(ctx, e).Wait(); err != nil {
		r.t.Fatalf("line %d: %v\n%s\n%s", e.line, err, e.text, r.read(r.last))
	}
	return r.read(r.last)
}

// start runs an example in the background until kill is called or the test ends.
func (r *exampleRunner) start(e example) (kill func()) {
	ctx, cancel := context.WithCancel(r.t.Context())
	cmd := r.launch(ctx, e)
	kill = sync.OnceFunc(func() {
		cancel()
		_ = cmd.Wait() // it was killed
	})
	r.t.Cleanup(kill)
	r.background = append(r.background, r.last)
	r.await(e.argument, r.last)
	return kill
}

// serve kills the current relay and starts the one of a shell script.
func (r *exampleRunner) serve(script string) {
	r.stopRelay()
	script = strings.ReplaceAll(script, "make run", "sluice serve")
	r.stopRelay = r.start(example{language: "sh", text: script, argument: "aep-relay listening on"})
}

// launch starts an example, or skips the test if a tool is missing.
func (r *exampleRunner) launch(ctx context.Context, e example) *exec.Cmd {
	args := append(slices.Clone(interpreters[e.language]), r.rewrite(e.text))
	for _, tool := range exampleTools.FindAllStringSubmatch(strings.Join(args, " "), -1) {
		if _, err := exec.LookPath(tool[1]); err != nil || tooOld[tool[1]] != nil && tooOld[tool[1]]() {
			r.t.Skipf("the example in line %d needs a recent %s", e.line, tool[1])
		}
	}
	out, err := os.CreateTemp(r.dir, ".output")
	if err != nil {
		r.t.Fatal(err)
	}
	r.t.Cleanup(func() { _ = out.Close() })
	r.last = out.Name()
	cmd := exec.CommandContext(ctx, args[0], args[1:]...)
	cmd.Dir, cmd.Env, cmd.WaitDelay = r.dir, r.env, patience
	// Hiding the file makes exec use a pipe, so Wait also waits for the children.
	cmd.Stdout = struct{ io.Writer }{out}
	cmd.Stderr = cmd.Stdout
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	if err := cmd.Start(); err != nil {
		r.t.Fatal(err)
	}
	return cmd
}

// await waits until the files contain each line of want. In want, ... matches
// any text, and spaces match any number of spaces.
func (r *exampleRunner) await(want string, files ...string) {
	wildcards := strings.NewReplacer(`\.\.\.`, ".*", " ", `[ \t]+`)
	deadline := time.Now().Add(patience)
	for line := range strings.Lines(r.rewrite(want)) {
		pattern := regexp.MustCompile(wildcards.Replace(regexp.QuoteMeta(strings.Join(strings.Fields(line), " "))))
		for !pattern.MatchString(r.read(files...)) {
			if time.Now().After(deadline) {
				r.t.Fatalf("the output lacks %q:\n%s", line, r.read(files...))
			}
			time.Sleep(10 * time.Millisecond)
		}
	}
}

func (r *exampleRunner) read(files ...string) string {
	var all []byte
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			r.t.Fatal(err)
		}
		all = append(append(all, text...), '\n')
	}
	return string(all)
}
