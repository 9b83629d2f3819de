package adaptercmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"runtime/debug"

	"github.com/urfave/cli/v3"

	"github.com/sluice-relay/sluice/internal/adapter"
	"github.com/sluice-relay/sluice/internal/adapter/hooks"
	"github.com/sluice-relay/sluice/internal/adapter/install"
	"github.com/sluice-relay/sluice/internal/client/cmdline"
)

// errWake makes Claude Code start a turn with the hook's standard error.
var errWake = cli.Exit("", 2)

func (a *app) adapterHookCommand() *cli.Command {
	// Tools read a hook's exit code as a decision, so errors are only printed.
	report := func(err error) error {
		if errors.Is(err, errWake) {
			return err
		} else if err != nil {
			_, _ = fmt.Fprintln(a.Stderr, "sluice adapter hook:", err)
		}
		return nil
	}
	return &cli.Command{
		Name:      "hook",
		Usage:     "pass a hook from standard input to the adapter (the tools run this)",
		ArgsUsage: "TOOL",
		Description: "Starts the adapter in the background if it is not running. Prints nothing but the answer to a question or a command. " +
			"Errors go to standard error and the exit code is still 0, so that the tool continues.",
		Flags: []cli.Flag{&cmdline.DurationFlag{
			Name: "may-wait", Usage: "the `TIME` after which the tool gives up on this hook; install sets it", HideDefault: true,
		}, &cli.BoolFlag{
			Name: "rewake", Usage: "wait for a text from \"sluice control say\", print it to standard error and exit with 2; install sets it",
		}, &cli.BoolFlag{
			Name: "words", Usage: "publish only the whole message that this hook brings a piece of; install sets it",
		}},
		OnUsageError: func(_ context.Context, _ *cli.Command, err error, _ bool) error { return report(err) },
		Action:       func(ctx context.Context, cmd *cli.Command) error { return report(a.runAdapterHook(ctx, cmd)) },
	}
}

// printHookPanic must be called by the deferred function that has recovered value.
func (a *app) printHookPanic(value any) {
	_, _ = fmt.Fprintf(a.Stderr, "sluice adapter hook: panic: %v\n%s", value, debug.Stack())
}

func (a *app) runAdapterHook(ctx context.Context, cmd *cli.Command) error {
	// A panic would exit with 2, which tools read as a decision (R4670).
	defer func() {
		if value := recover(); value != nil {
			a.printHookPanic(value)
		}
	}()
	tool := cmd.Args().First()
	if hooks.Lookup(tool) == nil {
		return fmt.Errorf("unknown tool %q: see sluice adapter install --help", tool)
	}
	payload, foreign, err := adapter.PeekCaller(tool, io.NopCloser(cmd.Root().Reader), a.Variable, func(project string) bool {
		dir, err := a.adapterDir(cmd)
		return err == nil && install.InForce("vscode", project, dir, a.Variable)
	})
	body := &hookBody{rest: payload, onPanic: a.printHookPanic}
	sent := false
	defer func() {
		if !sent {
			body.drain() // or the tool's write would fail
		}
	}()
	if err != nil || foreign {
		return err
	}
	origin := adapter.FindOrigin(tool, a.Variable)
	origin.MayWait, origin.Rewakes = cmd.Duration("may-wait"), cmd.Bool("rewake")
	origin.Words = cmd.Bool("words")
	dir, err := a.adapterDir(cmd)
	if err != nil {
		return err
	}
	instance, err := adapter.Find(dir)
	if errors.Is(err, adapter.ErrNotRunning) {
		instance, err = startDetachedAdapter(ctx, dir)
	}
	if err != nil {
		return err
	}
	reply, err := instance.HookFrom(ctx, origin, tool, body, instance.Secrets(a.Variable)...)
	sent = err == nil
	if err == nil && len(reply) > 0 && origin.Rewakes {
		_, _ = a.Stderr.Write(reply)
		return errWake
	}
	if err == nil && len(reply) > 0 {
		a.SurviveClosedStdout()
		_, err = a.Stdout.Write(reply)
	}
	return err
}
