package cmdline

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"runtime"

	"github.com/urfave/cli/v3"
)

// Exit codes of sluice. A command's help lists any others.
const (
	ExitOK      = 0
	ExitFailed  = 1  // a command failed, or the relay did not drain in time (R464)
	ExitRefused = 3  // some events were refused and all others accepted
	ExitUsage   = 78 // bad command line or configuration (R11); EX_CONFIG, because a Go crash exits with 2

	// ExitInterrupted is what a shell reports of a process that has died of SIGINT.
	// One that cannot die of it exits with this code (R2435).
	ExitInterrupted = 130
)

// Env is the environment of sluice's commands, which tests replace. It is
// immutable.
type Env struct {
	Lookup         func(string) (string, bool) // os.LookupEnv; nil for no variables
	Environ        []string                    // os.Environ, for warnings and for programs that a command starts
	Stdin          io.Reader                   // nil for os.Stdin
	Stdout, Stderr io.Writer
	// Exits is set if the process exits right after the command. A signal may then
	// end the process (R2435), and the relay's signals stay caught, so that a late one
	// cannot change its exit code (R460).
	Exits bool

	log *commandLog // nil except in ProcessEnv: a queued write must not outlive a test's command
}

// ProcessEnv returns the environment of this process. Call it first in main: it
// calls [ProtectStderr].
func ProcessEnv() *Env {
	ProtectStderr()
	return &Env{Lookup: os.LookupEnv, Environ: os.Environ(), Stdout: os.Stdout, Stderr: os.Stderr, Exits: true, log: newCommandLog(os.Stderr)}
}

// Root returns the command "sluice" with the given subcommands. They refuse an
// empty flag, unless [MayBeEmpty] lists it.
func (e *Env) Root(commands []*cli.Command) *cli.Command {
	root := Prepare(&cli.Command{
		Name:           "sluice",
		Reader:         e.Stdin,
		Writer:         e.Stdout,
		ErrWriter:      e.Stderr,
		ExitErrHandler: func(context.Context, *cli.Command, error) {}, // Run reports
		Commands:       commands,
		Action:         HelpOrUnknown,
	})
	e.warnOfTokenFiles(root)
	_ = root.Walk(func(cmd *cli.Command) error { // the visitor never fails
		warnFirst(cmd, e.Misspelled)
		refuseEmptyFlags(cmd)
		return nil
	})
	return root
}

// Prepare hides the library's help command throughout the tree below cmd, sets
// [OnUsageError] wherever a command has no handler of its own, and makes each
// command print its [Warnings]. It returns cmd.
func Prepare(cmd *cli.Command) *cli.Command {
	cmd.HideHelpCommand = true
	trackConflicts(cmd)
	warnFirst(cmd, Warnings)
	if cmd.OnUsageError == nil {
		cmd.OnUsageError = OnUsageError
	}
	for _, sub := range cmd.Commands {
		Prepare(sub)
	}
	return cmd
}

// Run runs a command line, reports any error and returns the exit code. SIGINT and
// SIGTERM end a command at once, unless it catches them to clean up: see [CatchSignal].
// Either way it has not succeeded, unless it has called [RunUntilStopped].
func (e *Env) Run(ctx context.Context, root *cli.Command, args []string) int {
	ctx, signals := e.watchSignals(ctx, root.Name)
	checkAction := requireAction(root, args)
	err := root.Run(ctx, args)
	if err == nil {
		err = e.checkCompletion(root, args)
	}
	if err == nil {
		err = checkAction()
	}
	if err == nil {
		err = checkHelp(root)
	}
	interrupted := signals.finish()
	if interrupted && errors.Is(err, context.Canceled) {
		err = errInterrupted
	}
	e.endLog(interrupted, func() {
		Exit(e.Stderr, root.Name, err, ExitUsage)
		if interrupted && (err == nil || err.Error() == "") {
			signals.report()
		}
	})
	if !interrupted {
		return exitCode(err, ExitUsage)
	}
	return signals.end()
}

// Variable returns a variable of the environment, "" if it is not set.
func (e *Env) Variable(name string) string {
	if e.Lookup == nil {
		return ""
	}
	value, _ := e.Lookup(name)
	return value
}

// StateHome returns the directory where the user's programs keep their state,
// or "" if the environment names none.
func (e *Env) StateHome() string {
	switch xdg, home := e.Variable("XDG_STATE_HOME"), e.Variable("HOME"); {
	case filepath.IsAbs(xdg):
		return xdg
	case runtime.GOOS == "windows":
		return e.Variable("LOCALAPPDATA")
	case home != "":
		return filepath.Join(home, ".local", "state")
	}
	return ""
}
