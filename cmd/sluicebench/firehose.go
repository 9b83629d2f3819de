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

const firehoseHelp = `Commits of 1.2 KB to 1,000 and 10,000 consumers of the repository event stream
beside the floor of bare writes, 1,000 consumers that stall beside 100 that
read, and the stream of another host. The relay runs in a process of its own,
and so do the floor and the host. The report is firehose.md in the directory of
--out.`

func (a *app) firehoseCommand() *cli.Command {
	return &cli.Command{
		Name:        "firehose",
		Usage:       "measure the repository event stream",
		Description: firehoseHelp,
		Flags:       []cli.Flag{relayFlag(), outFlag(), envFlag(), quickFlag(), roundsFlag()},
		Action:      a.sheetAction(a.runFirehose),
	}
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
