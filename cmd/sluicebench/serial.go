package main

import (
	"context"
	"errors"
	"io"
	"os"

	"github.com/urfave/cli/v3"

	"github.com/sluice-relay/sluice/bench/fleetload"
	"github.com/sluice-relay/sluice/internal/client/cmdline"
)

const serialHelp = `Profiles the relay in memory under the teams' events and subscriptions, and adds up
the CPU time of an event under each lock that every event takes. The longest of these
limits a node with many cores. Then saturates a relay that has a history, and counts
the events that it stores.
Needs Go to read the profiles. The report is written to serial.md in the --out directory.`

func (a *app) serialCommand() *cli.Command {
	return a.suite("serial", "measure the steps that only one core can do", serialHelp, a.runSerial,
		&cli.FloatFlag{Name: flagRate, Value: fleetload.StandardSerial.Rate, Usage: "publish `N` events a second to the relay in memory"},
	)
}

func (a *app) runSerial(ctx context.Context, cmd *cli.Command, out io.Writer) error {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	m := sheetOptions(cmd, fleetload.StandardSerial, fleetload.QuickSerial)
	if cmd.IsSet(flagRate) {
		m.Rate = cmd.Float(flagRate)
	}
	err = m.Run(ctx, fleetload.Options{
		Relay: cmd.String(flagRelay), Env: cmd.StringSlice(flagEnv), Client: []string{self, fleetClient}, Progress: a.stderr,
	}, out)
	if errors.Is(err, fleetload.ErrOptions) {
		return cmdline.UsageError{Err: err}
	}
	return err
}
