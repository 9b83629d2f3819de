package usersload

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"time"

	"github.com/sluice-relay/sluice/bench/load"
	"github.com/sluice-relay/sluice/bench/runner"
	"github.com/sluice-relay/sluice/bench/server"
	"github.com/sluice-relay/sluice/internal/testrig/process"
)

const (
	// sources has the programs. Its doc.go says how they are driven.
	sources = "bench/usersload/clients/"
	// exitMissing is the exit code of a program that lacks its client or runtime.
	exitMissing = 3
)

// program is a running publisher or follower.
type program struct {
	*process.Process
	input io.Writer
}

// start runs a program until the trial ends, with the client of this tree or of the base.
func (u Users) start(ctx context.Context, t *runner.Trial, language, job, client string) (*program, error) {
	root, err := os.Getwd()
	if err != nil {
		return nil, err
	}
	tree, kind := root, client
	if client == baseName {
		tree, kind = u.BaseTree, relayName
	}
	args := []string{"python3", sources + "main.py", language}
	switch language {
	case "node":
		args = []string{"node", sources + "main.mjs"}
	case "go":
		args = []string{root + "/bench/out/users/go-" + client}
		if err := u.build(ctx, tree, root+"/"+sources+"main.go", args[0]); err != nil {
			return nil, err
		}
	}
	peers := t.Options.Peers + "/clients"
	cmd := process.Command(args[0], append(args[1:], kind, job, t.Server.Addr),
		"AEP_TOKEN="+upToken, "BENCH_TREE="+tree, "NODE_PATH="+peers+"/node_modules",
		"PYTHONPATH="+tree+"/engine/client/python:"+peers+"/python", "PYTHONDONTWRITEBYTECODE=1")
	input, err := cmd.StdinPipe()
	if err != nil {
		return nil, err
	}
	child, err := process.Start(cmd)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", server.ErrUnavailable, err)
	}
	t.Close(child.Kill)
	context.AfterFunc(ctx, child.Kill)
	p := &program{child, input}
	return p, p.await("ready")
}

// build compiles the Go program with the client of a tree, once in a run. The go command resolves
// the imports of a named file in the module of -C, wherever the file is.
func (u Users) build(ctx context.Context, tree, source, path string) error {
	if u.built[path] {
		return nil
	}
	if out, err := exec.CommandContext(ctx, "go", "build", "-C", tree, "-ldflags=-s", "-o", path, source).CombinedOutput(); err != nil {
		return fmt.Errorf("build the Go client of %s: %w: %s", tree, err, out)
	}
	u.built[path] = true
	return nil
}

// publish returns when the server has confirmed the events. A rate of 0 is a burst.
func (p *program) publish(count, rate int) error {
	_, err := fmt.Fprintln(p.input, count, rate)
	return errors.Join(err, p.await("done"))
}

func (p *program) await(want string) error {
	line, err := p.ReadLine()
	if line == want {
		return nil
	}
	p.Kill()
	if p.ExitCode() == exitMissing {
		return fmt.Errorf("%w: %s", server.ErrUnavailable, p.Tail())
	}
	return errors.Join(fmt.Errorf("the client did not say %q: %s", want, p.Tail()), err)
}

// time returns how long f takes, and the program's CPU time meanwhile.
func (p *program) time(f func() error) (took, cpu time.Duration, _ error) {
	before, unreadBefore := load.CPUTime(p.PID())
	began := time.Now()
	err := f()
	took = time.Since(began)
	after, unreadAfter := load.CPUTime(p.PID())
	return took, after - before, errors.Join(err, unreadBefore, unreadAfter)
}
