package main

import (
	"bytes"
	"context"
	"io"
	"os"
	"path/filepath"

	"github.com/urfave/cli/v3"

	"github.com/sluice-relay/sluice/bench/harness"
)

// measureFunc runs a suite and writes its report.
type measureFunc func(context.Context, *cli.Command, io.Writer) error

// suite returns the command of a suite that measures the binary of --relay. Its
// own flags follow the common ones.
func (a *app) suite(name, usage, help string, measure measureFunc, own ...cli.Flag) *cli.Command {
	return &cli.Command{
		Name:        name,
		Usage:       usage,
		Description: help,
		Flags:       append([]cli.Flag{relayFlag(), outFlag(), envFlag(), quickFlag(), roundsFlag()}, own...),
		Action:      a.sheetAction(measure),
	}
}

// sheetAction returns the action of a suite whose report is one table. What
// measure writes goes to COMMAND.md in the --out directory and to stdout.
func (a *app) sheetAction(measure measureFunc) cli.ActionFunc {
	return interruptible(func(ctx context.Context, cmd *cli.Command) error {
		var out bytes.Buffer
		if err := measure(ctx, cmd, &out); err != nil {
			return err
		}
		dir := cmd.String(flagOut)
		if err := os.MkdirAll(dir, 0o755); err != nil {
			return err
		}
		if err := os.WriteFile(filepath.Join(dir, cmd.Name+".md"), out.Bytes(), 0o644); err != nil {
			return err
		}
		_, err := out.WriteTo(a.stdout)
		return err
	})
}

// sheetOptions applies --quick and --rounds.
func sheetOptions[O interface{ WithRounds(int) O }](cmd *cli.Command, o, quick O) O {
	if cmd.Bool(flagQuick) {
		o = quick
	}
	if n := cmd.Int(flagRounds); n > 0 {
		o = o.WithRounds(n)
	}
	return o
}

// launcher applies --relay and --env.
func launcher(cmd *cli.Command) harness.Launcher {
	return harness.Command(cmd.String(flagRelay), []string{"serve"}, cmd.StringSlice(flagEnv)...)
}
