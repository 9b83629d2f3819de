package agenttest

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// Process is a program that runs in the background.
type Process struct {
	w      *World
	cmd    *exec.Cmd
	output string // the file's path
	exited chan struct{}
}

// Headless starts a tool without a window, in one of the Projects. The last
// argument is the prompt. Codex runs hooks only after TrustCodexHooks.
func (w *World) Headless(tool Tool, project string, args ...string) *Process {
	w.Helper()
	cmd := w.command(context.Background(), nil, w.root+"/bin/"+tool.command, slices.Concat(tool.flags, []string{tool.headless}, args)...)
	cmd.Dir = w.Path(project)
	return w.start(cmd)
}

func (w *World) start(cmd *exec.Cmd) *Process {
	w.Helper()
	out, err := os.CreateTemp(w.root, "output")
	w.must(err)
	defer out.Close()
	cmd.Stdout, cmd.Stderr = out, out
	w.must(cmd.Start())
	p := &Process{w: w, cmd: cmd, output: out.Name(), exited: make(chan struct{})}
	go func() {
		_ = cmd.Wait() // AwaitExit returns the code
		close(p.exited)
	}()
	w.processes = append(w.processes, p)
	return p
}

// Output returns the standard output and error so far.
func (p *Process) Output() string {
	text, err := os.ReadFile(p.output)
	p.w.must(err)
	return string(text)
}

// Exited reports whether the process has ended.
func (p *Process) Exited() bool {
	select {
	case <-p.exited:
		return true
	default:
		return false
	}
}

// AwaitExit waits for the end of the process and returns its exit code.
func (p *Process) AwaitExit() int {
	p.w.Helper()
	p.w.Await("the end of "+p.cmd.String(), p.Exited)
	return p.cmd.ProcessState.ExitCode()
}

// Kill sends SIGKILL to the agent or program, and waits for its end.
func (p *Process) Kill() {
	p.w.Helper()
	p.w.kill(p.cmd.Process.Pid)
	<-p.exited
}

// kill sends SIGKILL to a process. If that is Node, it also kills the children,
// because Node only launches the agent there.
func (w *World) kill(pid int) {
	w.Helper()
	pids := []string{strconv.Itoa(pid)}
	if program, _ := os.Readlink(fmt.Sprintf("/proc/%d/exe", pid)); filepath.Base(program) == "node" {
		stats, _ := filepath.Glob("/proc/[0-9]*/stat")
		for _, path := range stats {
			stat, _ := os.ReadFile(path)
			// The state and the parent follow the name, which is in parentheses.
			if fields := strings.Fields(string(stat[bytes.LastIndexByte(stat, ')')+1:])); len(fields) > 1 && fields[1] == pids[0] {
				pids = append(pids, filepath.Base(filepath.Dir(path)))
			}
		}
	}
	w.Shell("kill -9 " + strings.Join(pids, " ") + " || true") // a child may have ended by itself
}
