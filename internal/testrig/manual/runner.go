package manual

import (
	"cmp"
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

	"github.com/sluice-relay/sluice/internal/testrig/cmdtest"
	"github.com/sluice-relay/sluice/internal/testrig/nodetest"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
	"github.com/sluice-relay/sluice/internal/testrig/testrelay"
)

var (
	// Interpreters run a block of each language.
	Interpreters = map[string][]string{
		"sh":     {"/bin/sh", "-e", "-c"},
		"js":     {"node", "--input-type=module", "-e"},
		"python": {"python3", "-c"},
	}
	examplePorts = regexp.MustCompile(`\b(87[89]\d|8000)\b`)
	exampleTools = regexp.MustCompile(`\b(cmp|curl|gzip|jq|node|openssl|python3)\s`)
	// tooOld reports whether an interpreter lacks what the examples use.
	tooOld = map[string]func() bool{
		"node":    func() bool { return !nodetest.HasNode() },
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
` + cmdtest.AsProgram + ` exec "$TEST_BINARY" "$@"
`

// Runner runs examples in a directory of its own, where sluice and
// bin/sluice are the test binary. It replaces the ports 8000 and 8780 to 8799 with
// free ones, in the examples and in the program's defaults.
type Runner struct {
	T         *testing.T
	Dir       string
	Env       []string
	ports     map[string]string
	StopRelay func()
	// Files with the output of the last example and of those in the background.
	Last       string
	Background []string
}

// NewRunner returns a runner whose examples get the variables given as NAME=value.
func NewRunner(t *testing.T, env ...string) *Runner {
	r := &Runner{T: t, Dir: t.TempDir(), ports: map[string]string{}, StopRelay: func() {}}
	r.Save("bin/sluice", programScript)
	r.Save("bin/claude", "#!/bin/sh\necho 2.1.358\n") // "adapter install" must not run the machine's own
	r.linkClient()
	r.Env = []string{"TEST_BINARY=" + cmdtest.Binary(t), "HOME=" + r.Dir, "PATH=" + r.Dir + "/bin:" + os.Getenv("PATH")}
	defaults := []string{
		"AEP_HOST=127.0.0.1", "AEP_PORT=8787", "SLUICE_ADMIN=127.0.0.1:8788", "SLUICE_URL=http://127.0.0.1:8787",
		"PYTHONUNBUFFERED=1", "GORACE=atexit_sleep_ms=0",
	}
	for _, variable := range append(defaults, env...) {
		r.Env = append(r.Env, r.Rewrite(variable))
	}
	return r
}

// linkClient lets the examples import the JavaScript client, as if it were installed.
func (r *Runner) linkClient() {
	link := filepath.Join(r.Dir, "node_modules/@sluice-relay/client")
	source, err := filepath.Abs(Path(r.T, "../engine/client/js"))
	if err == nil {
		err = os.MkdirAll(filepath.Dir(link), 0o700)
	}
	if err == nil {
		err = os.Symlink(source, link)
	}
	if err != nil {
		r.T.Fatal(err)
	}
}

// Rewrite replaces the manual's ports with the runner's.
func (r *Runner) Rewrite(text string) string {
	return examplePorts.ReplaceAllStringFunc(text, func(port string) string {
		if r.ports[port] == "" {
			r.ports[port] = testrelay.FixedPort(r.T)
		}
		return r.ports[port]
	})
}

// RunAll runs examples in order, each in its mode.
func (r *Runner) RunAll(examples []Example) {
	for _, e := range examples {
		switch e.Mode {
		case "", "run":
			if Interpreters[e.Language] != nil {
				r.Run(e)
			}
		case "background":
			r.Start(e)
		case "serve":
			r.serveUntil(e.Text, cmp.Or(e.Argument, listening))
		case "file":
			r.Save(e.Argument, e.Text)
		case "copy":
			r.Save(e.Argument, Page(r.T, "examples/"+e.Argument))
		case "output":
			r.Await(e.Text, append([]string{r.Last}, r.Background...)...)
		}
	}
}

// Save writes an executable file in the runner's directory.
func (r *Runner) Save(name, text string) {
	file := filepath.Join(r.Dir, name)
	if err := os.MkdirAll(filepath.Dir(file), 0o700); err != nil {
		r.T.Fatal(err)
	}
	text = r.Rewrite(text)
	// A process that a parallel test forks during the write would inherit the open
	// file, and running the file would then fail with "text file busy".
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()
	if err := os.WriteFile(file, []byte(text), 0o700); err != nil {
		r.T.Fatal(err)
	}
}

// Run runs an example to its end and returns its output.
func (r *Runner) Run(e Example) string {
	ctx, cancel := context.WithTimeout(r.T.Context(), poll.Patience)
	defer cancel()
	if err := r.launch(ctx, e).Wait(); err != nil {
		r.T.Fatalf("line %d: %v\n%s\n%s", e.Line, err, e.Text, r.Read(r.Last))
	}
	return r.Read(r.Last)
}

// Start runs an example in the background until kill is called or the test ends.
func (r *Runner) Start(e Example) (kill func()) {
	ctx, cancel := context.WithCancel(r.T.Context())
	cmd := r.launch(ctx, e)
	kill = sync.OnceFunc(func() {
		cancel()
		_ = cmd.Wait() // it was killed
	})
	r.T.Cleanup(kill)
	r.Background = append(r.Background, r.Last)
	r.Await(e.Argument, r.Last)
	return kill
}

// Serve kills the current relay and starts the one of a shell script.
func (r *Runner) Serve(script string) {
	r.serveUntil(script, listening)
}

// listening is what "sluice serve" logs once it accepts connections.
const listening = "aep-relay listening on"

// serveUntil is Serve for a relay that prints ready once it has started.
func (r *Runner) serveUntil(script, ready string) {
	r.StopRelay()
	script = strings.ReplaceAll(script, "make run", "sluice serve")
	r.StopRelay = r.Start(Example{Language: "sh", Text: script, Argument: ready})
}

// launch starts an example, or skips the test if a tool is missing.
func (r *Runner) launch(ctx context.Context, e Example) *exec.Cmd {
	args := append(slices.Clone(Interpreters[e.Language]), r.Rewrite(e.Text))
	for _, tool := range exampleTools.FindAllStringSubmatch(strings.Join(args, " "), -1) {
		if _, err := exec.LookPath(tool[1]); err != nil || tooOld[tool[1]] != nil && tooOld[tool[1]]() {
			r.T.Skipf("the example in line %d needs a recent %s", e.Line, tool[1])
		}
	}
	out, err := os.CreateTemp(r.Dir, ".output")
	if err != nil {
		r.T.Fatal(err)
	}
	r.T.Cleanup(func() { _ = out.Close() })
	r.Last = out.Name()
	cmd := exec.CommandContext(ctx, args[0], args[1:]...)
	cmd.Dir, cmd.Env, cmd.WaitDelay = r.Dir, r.Env, poll.Patience
	// Hiding the file makes exec use a pipe, so Wait also waits for the children.
	cmd.Stdout = struct{ io.Writer }{out}
	cmd.Stderr = cmd.Stdout
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	if err := cmd.Start(); err != nil {
		r.T.Fatal(err)
	}
	return cmd
}

// Await waits until the files contain each line of want. In want, ... matches
// any text, and spaces match any number of spaces.
func (r *Runner) Await(want string, files ...string) {
	wildcards := strings.NewReplacer(`\.\.\.`, ".*", " ", `[ \t]+`)
	for line := range strings.Lines(r.Rewrite(want)) {
		pattern := regexp.MustCompile(wildcards.Replace(regexp.QuoteMeta(strings.Join(strings.Fields(line), " "))))
		if !poll.Within(poll.Patience, func() bool { return pattern.MatchString(r.Read(files...)) }) {
			r.T.Fatalf("the output lacks %q:\n%s", line, r.Read(files...))
		}
	}
}

// Read returns the text of files, each followed by a newline.
func (r *Runner) Read(files ...string) string {
	var all []byte
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			r.T.Fatal(err)
		}
		all = append(append(all, text...), '\n')
	}
	return string(all)
}

// StartScript starts a script, waits until it prints ready, and returns the file
// with its output.
func (r *Runner) StartScript(script, ready string) string {
	r.Start(Example{Language: "sh", Text: script, Argument: ready})
	return r.Last
}

// RunScript runs a shell script to its end and returns its output.
func (r *Runner) RunScript(script string) string {
	return r.Run(Example{Language: "sh", Text: script})
}
