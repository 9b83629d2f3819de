package main

import (
	"context"
	"io"
	"os"
	"os/exec"
	"strconv"

	"github.com/urfave/cli/v3"

	"github.com/sluice-relay/sluice/bench/firehoseload"
)

const (
	firehoseFloor  = "firehose-floor"
	firehoseSource = "firehose-source"
	flagThreads    = "threads"
	flagCount      = "count"
)

const firehoseHelp = `Measures delivery of 1.2 KB commits to 1,000 and 10,000 consumers and compares it
with a bare write loop (the floor). Also measures 100 readers alongside 1,000
stalled consumers, and relaying an upstream host's stream. The relay, the floor
and the host run in separate processes. The report is written to firehose.md in
the --out directory.`

func (a *app) firehoseCommand() *cli.Command {
	return a.suite("firehose", "measure the repository event stream", firehoseHelp, a.runFirehose)
}

func (a *app) runFirehose(ctx context.Context, cmd *cli.Command, out io.Writer) error {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	p := firehoseload.Program{
		Relay: launcher(cmd),
		Floor: func(threads int) *exec.Cmd {
			return exec.Command(self, firehoseFloor, "--"+flagThreads, strconv.Itoa(threads))
		},
		Source: func(count int) *exec.Cmd {
			return exec.Command(self, firehoseSource, "--"+flagCount, strconv.Itoa(count))
		},
	}
	return firehoseload.Run(ctx, p, sheetOptions(cmd, firehoseload.Standard, firehoseload.Quick), out, a.stderr)
}

// firehoseFloorCommand is the floor of the firehose command.
func (a *app) firehoseFloorCommand() *cli.Command {
	return &cli.Command{
		Name:   firehoseFloor,
		Hidden: true,
		Flags:  []cli.Flag{&cli.IntFlag{Name: flagThreads, Value: 1}},
		Action: interruptible(func(ctx context.Context, cmd *cli.Command) error {
			return firehoseload.Floor(ctx, cmd.Int(flagThreads), a.stdout)
		}),
	}
}

// firehoseSourceCommand is the upstream host of the firehose command.
func (a *app) firehoseSourceCommand() *cli.Command {
	return &cli.Command{
		Name:   firehoseSource,
		Hidden: true,
		Flags:  []cli.Flag{&cli.IntFlag{Name: flagCount, Value: 1}},
		Action: interruptible(func(ctx context.Context, cmd *cli.Command) error {
			return firehoseload.Source(ctx, cmd.Int(flagCount), os.Stdin, a.stdout)
		}),
	}
}
