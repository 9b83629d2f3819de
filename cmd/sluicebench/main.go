package main

import (
	"context"
	"fmt"
	"io"
	"os"
	"os/signal"
	"syscall"

	"github.com/urfave/cli/v3"

	"github.com/sluice-relay/sluice/bench/server"
	"github.com/sluice-relay/sluice/internal/client/cmdline"
)

const (
	exitOK     = 0
	exitFailed = 1
	exitUsage  = 2
)

func main() {
	cmdline.ProtectStderr()
	a := app{stdout: os.Stdout, stderr: os.Stderr, isolate: server.Isolate}
	os.Exit(a.main(context.Background(), os.Args))
}

// app holds what tests replace. Immutable.
type app struct {
	stdout, stderr io.Writer
	isolate        func() error // replaces the process, so it is nil in a test
}

// main runs the program and returns its exit code.
func (a *app) main(ctx context.Context, args []string) int {
	return cmdline.Exit(a.stderr, "sluicebench", a.command().Run(ctx, args), exitUsage)
}

// benchmarks is the table of all benchmarks, in the order of the help.
func benchmarks() []entry {
	return []entry{
		tableEntry(), latencyEntry(), fleetEntry(), returnEntry(), distanceEntry(), ageEntry(),
		serialEntry(), chatEntry(), runSuiteEntry(), tlsEntry(), nodeEntry(), guestEntry(),
		aepwsEntry(), firehoseEntry(),
	}
}

// command returns the root of the command tree.
func (a *app) command() *cli.Command {
	root := &cli.Command{
		Name:           "sluicebench",
		Usage:          "benchmark, profile and conformance-test the relay",
		Writer:         a.stdout,
		ErrWriter:      a.stderr,
		ExitErrHandler: func(context.Context, *cli.Command, error) {}, // main reports
		Action: func(_ context.Context, cmd *cli.Command) error {
			if name := cmd.Args().First(); name != "" {
				return cmdline.UsageError{Err: fmt.Errorf("unknown command %q%s: see sluicebench --help", name, cmdline.SuggestCommand(cmd, name))}
			}
			return cli.ShowRootCommandHelp(cmd)
		},
	}
	for _, e := range benchmarks() {
		root.Commands = append(root.Commands, a.benchmarkCommand(e))
	}
	root.Commands = append(root.Commands,
		a.listCommand(), a.reportCommand(), a.compareCommand(), a.profileCommand(), a.profileDiffCommand(), a.echoCommand(),
		a.fleetClientCommand(), a.guestInsideCommand(),
	)
	return cmdline.Prepare(root)
}

// interruptible wraps a long-running action that takes no arguments. SIGTERM or
// SIGINT cancels its context.
func interruptible(action cli.ActionFunc) cli.ActionFunc {
	return func(ctx context.Context, cmd *cli.Command) error {
		if err := cmdline.NoArguments(cmd); err != nil {
			return err
		}
		ctx, release := signal.NotifyContext(ctx, syscall.SIGTERM, syscall.SIGINT)
		defer release()
		return action(ctx, cmd)
	}
}

func relayFlag() cli.Flag {
	return &cli.StringFlag{Name: flagRelay, Value: "bin/sluice", Usage: "`PATH` to the sluice binary"}
}
